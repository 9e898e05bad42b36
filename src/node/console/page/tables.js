// The panels that are tables: moves, locks, hot keys, slow commands, events and transactions.

import { h, ROWS_MAX, table } from "./dom.js";
import { bytes, count, micros, millis, percent, time, visible } from "./format.js";
import { chip } from "./nodes.js";
import { LOCKS_MAX, selected, sources } from "./state.js";

/** @typedef {import("./dom.js").Child} Child */

/** @type {(text: string) => Element} */
const code = (text) => h("code", {}, visible(text));

/** @type {(text: string) => Element} */
const small = (text) => h("small", {}, text);

/** @type {(move: Move) => Child[]} */
function progressOf(move) {
  if (move.action === "stuck") return [h("span", "badge warning", "nowhere to go")];
  if (move.percent === null) return [small("pending")];
  const left = move.seconds_left ? ` · ${millis(1000 * move.seconds_left)} left` : "";
  return [
    `${percent(move.percent)} · ${bytes(move.bytes_per_second)}/s${left}`,
    h("progress", { value: move.percent, max: 100, "aria-label": `Copy of group ${move.group}` }),
  ];
}

/** @type {(moves: Move[]) => Child[]} */
export function movesView(moves) {
  const splits = sources.status.data?.splits ?? "unknown";
  const rows = [...moves].sort((a, b) => (b.percent ?? -1) - (a.percent ?? -1));
  return [
    table(rows, "No copy is moving.", [
      ["Move", "", (m) => `${m.action} group ${m.group}`],
      ["Node", "", (m) => chip(m.node)],
      ["Progress", "", progressOf],
      ["Reason", "text muted", (m) => m.reason],
    ]),
    moves.length > 0 && h("small", "footnote", `${moves.length} to go`),
    h(
      "p",
      "splits",
      h("b", {}, "Splits "),
      splits,
      // A split copies no data, so it has no percentage.
      splits.startsWith("under way") && h("progress", { "aria-label": "Split" }),
    ),
  ];
}

function queueOfSelectedLock() {
  const { data, error } = sources.lock;
  if (data === null) return small("No holder or waiter was found.");
  if (!data || data.name !== selected.lock) return small(error || "Loading…");
  const claims = [
    ...data.holders.map((c) => [
      c.owner,
      `has held for ${millis(c.held_ms)}, lease ${millis(c.lease_ms)}`,
    ]),
    ...data.waiters.map((c) => [c.owner, `has waited for ${millis(c.waited_ms)}, ${c.mode}`]),
  ];
  const items = claims
    .slice(0, ROWS_MAX)
    .map(([owner, state]) => h("li", {}, code(owner), small(state)));
  return h("ol", "queue", ...items);
}

/** @type {(lock: LockSummary) => Child[]} */
function lockName({ name, mode }) {
  const button = { type: "button", "data-lock": name, "aria-expanded": name === selected.lock };
  return [h("button", button, code(name)), mode !== "exclusive" && small(mode)];
}

/** @type {(lock: LockSummary) => Child[]} */
function lockOwners({ name, owner, holders }) {
  if (name === selected.lock) return [queueOfSelectedLock()];
  return [holders > 0 && code(owner), holders > 1 && small(`and ${holders - 1} more`)];
}

/** @type {(locks: LockSummary[]) => Child[]} */
export function locksView(locks) {
  const rows = [...locks].sort((a, b) => b.waiters - a.waiters);
  const cut = locks.length >= LOCKS_MAX ? " There may be more: dougong locks lists all." : "";
  return [
    table(rows, "No lock is held.", [
      ["Lock", "text", lockName],
      ["Holder", "text", lockOwners],
      ["Held", "number", (lock) => millis(lock.held_ms)],
      ["Waiters", "number", (lock) => lock.waiters],
    ]),
    // With many groups this list is renewed only about once a minute.
    h("small", "footnote", `As of ${time(sources.locks.heardMs)}.${cut}`),
  ];
}

/** @type {(keys: HotKey[]) => Child[]} */
export function hotKeysView(keys) {
  /** @type {(key: HotKey) => number} */
  const heat = (key) => key.reads_per_second + key.writes_per_second;
  const bar = { max: Math.max(...keys.map(heat)), "aria-hidden": true };
  return [
    table(keys, "No key stands out.", [
      [
        "Key",
        "text",
        (k) => [code(k.key), k.truncated && "…", h("progress", { ...bar, value: heat(k) })],
      ],
      ["DB", "number", (k) => k.database],
      ["Group", "number", (k) => k.group],
      ["Reads/s", "number", (k) => count(k.reads_per_second)],
      ["Writes/s", "number", (k) => count(k.writes_per_second)],
    ]),
  ];
}

/** @type {(commands: SlowCommand[]) => Child[]} */
export const slowlogView = (commands) => [
  table(commands, "No command has been slow.", [
    ["Time", "narrow muted", (c) => time(c.time_ms)],
    ["Node", "narrow", (c) => chip(c.node)],
    ["Command", "text", (c) => [h("code", "clamped", visible(c.command)), small(c.client)]],
    ["Took", "number", (c) => micros(c.duration_us)],
  ]),
];

/** @type {(event: ClusterEvent) => Child[]} */
const eventText = ({ level, event, details, count }) => [
  h("span", `dot ${level === "info" ? "unknown" : level}`, event.replaceAll("_", " ")),
  h("span", "muted", ` ${details}`, count > 1 && `, and ${count - 1} more`),
];

/** @type {(events: ClusterEvent[]) => Child[]} */
export const eventsView = (events) => [
  table(events, "Nothing has happened yet.", [
    ["Time", "narrow muted", (event) => time(event.time_ms)],
    ["Event", "text", eventText],
  ]),
];

/** @type {(transactions: Transaction[]) => Child[]} */
export const transactionsView = (transactions) => [
  table(
    [...transactions].sort((a, b) => b.age_ms - a.age_ms),
    "None is open.",
    [
      ["Id", "text", (t) => code(t.id)],
      ["Role", "", (t) => t.role],
      ["State", "", (t) => t.state],
      ["Groups", "text", (t) => h("span", "clamped", t.participants.join(", "))],
      ["Age", "number", (t) => millis(t.age_ms)],
    ],
  ),
];
