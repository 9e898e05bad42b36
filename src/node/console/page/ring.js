// Draws the slots as a ring, clockwise from the top. A group is a sector, with its leader on the
// outer track and its other replicas inside. All arcs of one look are one path, so the number of
// elements does not grow with the groups.

import { h, note } from "./dom.js";
import { bytes, count } from "./format.js";
import { chip, colorOf } from "./nodes.js";
import { selected, sources } from "./state.js";

const SLOTS = 16384;
const RADIUS = { view: 160, cursor: 158, outer: 152, followers: 122, inner: 88 };
const TRACK_GAP = 3;
const GAP_SLOTS = 24;
/** With more groups, outlines would be wider than the sectors. */
const OUTLINED_GROUPS_MAX = 128;
const LABEL_SLOTS_MIN = 384;

/** @typedef {Group & {first: number, end: number}} Sector */

/** @type {() => Sector[]} */
function sectors() {
  return (sources.groups.data ?? [])
    .filter((group) => group.slots !== "")
    .map((group) => {
      const [first, last] = group.slots.split("-").map(Number);
      return { ...group, first, end: last + 1 };
    })
    .sort((a, b) => a.first - b.first);
}

/** @type {(all: Sector[]) => number} */
const selectedIndex = (all) =>
  Math.max(
    0,
    all.findIndex((s) => s.group === selected.group),
  );

/**
 * Returns the group in a direction from the ring's center.
 * @type {(right: number, down: number) => number | undefined}
 */
export function groupToward(right, down) {
  const slot = ((Math.atan2(right, -down) / (2 * Math.PI) + 1) % 1) * SLOTS;
  return sectors().find((sector) => slot < sector.end)?.group;
}

/**
 * Returns the group to which a key of the keyboard leads, if it is one that moves a slider.
 * @type {(key: string) => number | undefined}
 */
export function groupAfterKey(key) {
  const all = sectors();
  const at = selectedIndex(all);
  const page = Math.ceil(all.length / 16);
  const to = {
    ArrowRight: at + 1,
    ArrowUp: at + 1,
    ArrowLeft: at - 1,
    ArrowDown: at - 1,
    PageUp: at + page,
    PageDown: at - page,
    Home: 0,
    End: -1,
  }[key];
  return to === undefined ? undefined : all.at(to % all.length)?.group;
}

/** @type {(slot: number, radius: number) => string[]} */
function point(slot, radius) {
  const angle = (2 * Math.PI * slot) / SLOTS;
  return [(radius * Math.sin(angle)).toFixed(2), (-radius * Math.cos(angle)).toFixed(2)];
}

/**
 * Each edge is drawn in halves, because the ends of a nearly full circle do not fix its center.
 * @type {(sector: Sector, outer: number, inner: number) => string}
 */
function arc({ first, end }, outer, inner) {
  const gap = Math.min(GAP_SLOTS, (end - first) / 24);
  const slots = [first + gap, (first + end) / 2, end - gap];
  const forth = slots.map((slot) => point(slot, outer)).join(`A${outer} ${outer} 0 0 1 `);
  const back = slots
    .reverse()
    .map((slot) => point(slot, inner))
    .join(`A${inner} ${inner} 0 0 0 `);
  return `M${forth}L${back}Z`;
}

/** @type {(group: Group, node: number | null, down: Set<number>) => string} */
function lookOf(group, node, down) {
  const faded = selected.node !== undefined && selected.node !== node ? " faded" : "";
  if (node === null || down.has(node)) return `arc hollow broken${faded}`;
  return `arc ${colorOf(node)}${group.voting.includes(node) ? "" : " hollow"}${faded}`;
}

/** @type {(all: Sector[], down: Set<number>) => Element[]} */
function arcs(all, down) {
  /** @type {Map<string, string>} */
  const paths = new Map();
  /** @type {(look: string, path: string) => unknown} */
  const add = (look, path) => paths.set(look, (paths.get(look) ?? "") + path);
  for (const sector of all) {
    const others = sector.replicas.filter((node) => node !== sector.leader);
    const width = (RADIUS.followers - RADIUS.inner) / Math.max(2, others.length);
    add(lookOf(sector, sector.leader, down), arc(sector, RADIUS.outer, RADIUS.followers));
    others.forEach((node, track) => {
      const outer = RADIUS.followers - track * width;
      add(`${lookOf(sector, node, down)} follower`, arc(sector, outer - TRACK_GAP, outer - width));
    });
  }
  return [...paths].map(([look, d]) => h("path", { class: look, d }));
}

/** @type {(sector: Sector) => Element | false} */
function label({ first, end, leader }) {
  const [x, y] = point((first + end) / 2, (RADIUS.outer + RADIUS.followers) / 2);
  return (
    end - first >= LABEL_SLOTS_MIN &&
    leader !== null &&
    h("text", { class: "leader", x, y }, leader)
  );
}

/** @type {(name: string, group: Group) => Element} */
function holders(name, { leader, replicas }) {
  const led =
    leader === null ? [h("span", "badge broken", "no leader")] : ["led by ", chip(leader)];
  return h("p", "holders", h("b", {}, name), ...led, " held by ", ...replicas.map(chip));
}

/** @type {(groups: Group[]) => Element[]} */
export function ringView(groups) {
  const all = sectors();
  if (all.length === 0) return [note("There are no groups yet.")];
  const down = new Set(sources.nodes.data?.filter((m) => !m.connected).map((m) => m.node));
  const at = selectedIndex(all);
  const shown = all[at];
  const name = `Group ${shown.group}`;
  const load = shown.reads_per_second + shown.writes_per_second;
  const slider = {
    class: all.length > OUTLINED_GROUPS_MAX ? "ring dense" : "ring",
    viewBox: [-1, -1, 2, 2].map((factor) => factor * RADIUS.view).join(" "),
    tabindex: 0,
    role: "slider",
    "aria-label": "Group",
    "aria-valuemin": 1,
    "aria-valuemax": all.length,
    "aria-valuenow": at + 1,
    "aria-valuetext": `${name}, slots ${shown.slots}, leader ${shown.leader ?? "none"}`,
  };
  return [
    h(
      "svg",
      slider,
      ...arcs(all, down),
      ...all.map(label),
      all.length > 1 &&
        h("path", { class: "cursor", d: arc(shown, RADIUS.cursor, RADIUS.cursor - 1) }),
      h("text", { class: "name", y: -24 }, name),
      h("text", { y: -3 }, `of ${all.length}`),
      h("text", { y: 18 }, `slots ${shown.slots}`),
      h(
        "text",
        { y: 35 },
        `${count(load)} cmd/s`,
        shown.bytes !== null && ` · ${bytes(shown.bytes)}`,
      ),
    ),
    holders(name, shown),
    holders("Metadata", groups[0]),
  ];
}
