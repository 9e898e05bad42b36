// Wires the page: which panel shows which source, and what the user's input selects.

import { find, note, patch } from "./dom.js";
import { record } from "./history.js";
import { holdsView } from "./holds.js";
import { nodesView } from "./nodes.js";
import { plotsView } from "./plots.js";
import { groupAfterKey, groupToward, ringView } from "./ring.js";
import { selected, sources } from "./state.js";
import {
  eventsView,
  hotKeysView,
  locksView,
  movesView,
  slowlogView,
  transactionsView,
} from "./tables.js";
import { verdictView } from "./verdict.js";
import { isZooKeeperUsed, zooKeeperView } from "./zookeeper.js";

const selection = new EventTarget();

/** @type {(targets: EventTarget[], update: () => void) => void} */
function watch(targets, update) {
  for (const target of targets) target.addEventListener("change", update);
  update();
}

/**
 * @template T
 * @param {string} id
 * @param {import("./source.js").Source<T>} source
 * @param {(data: T) => import("./dom.js").Child[]} view
 * @param {EventTarget[]} others are what else the view reads.
 */
function panel(id, source, view, ...others) {
  watch([source, ...others], () => {
    const { data, error, isSilent } = source;
    const reason = isSilent ? "No answer." : error || "Loading…";
    patch(find(`#${id} .body`), data === undefined ? [note(reason)] : view(data));
  });
  // The nodes are polled most often, so they tell first that this node is gone.
  watch([source, sources.nodes], () => {
    find(`#${id}`).classList.toggle("stale", source.isSilent || sources.nodes.isSilent);
  });
}

/** @type {<Name extends keyof typeof selected>(name: Name, value: (typeof selected)[Name]) => void} */
function select(name, value) {
  if (selected[name] === value) return;
  selected[name] = value;
  selection.dispatchEvent(new Event("change"));
}

/** @type {(event: Event, selector: string) => Element | null} */
const within = ({ target }, selector) =>
  target instanceof Element ? target.closest(selector) : null;

/** @param {MouseEvent} event */
function onClick(event) {
  const { node, lock } = /** @type {HTMLElement | null} */ (within(event, "button"))?.dataset ?? {};
  if (node !== undefined) select("node", selected.node === Number(node) ? undefined : Number(node));
  if (lock !== undefined) {
    sources.lock.data = undefined;
    select("lock", selected.lock === lock ? undefined : lock);
    sources.lock.poll();
  }
}

/** @param {PointerEvent} event */
function onPointer(event) {
  const box = within(event, ".ring")?.getBoundingClientRect();
  if (!box) return;
  select("group", groupToward(event.x - box.x - box.width / 2, event.y - box.y - box.height / 2));
}

/** @param {KeyboardEvent} event */
function onKey(event) {
  const group = within(event, ".ring") && !event.altKey ? groupAfterKey(event.key) : undefined;
  if (group === undefined) return;
  event.preventDefault();
  select("group", group);
}

function pollAll() {
  for (const source of Object.values(sources)) source.poll();
}

function setUpTheme() {
  const root = document.documentElement.dataset;
  find("#theme").addEventListener("click", () => {
    const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
    const other = (root.theme || system) === "dark" ? "light" : "dark";
    root.theme = other === system ? "" : other;
    localStorage.setItem("theme", root.theme);
  });
  root.theme = localStorage.getItem("theme") ?? "";
}

watch([sources.doctor], () => {
  if (!sources.doctor.isSilent) record(sources.doctor.data?.nodes ?? [], Date.now());
  patch(find("#verdict"), [verdictView()]);
  if (isZooKeeperUsed()) find("#zookeeper").removeAttribute("hidden");
});
watch([sources.status], () => {
  if (!sources.status.data) return;
  const { cluster_id, node } = sources.status.data;
  patch(find("#identity"), [
    `cluster ${cluster_id.slice(0, 8) || "not formed"} · seen from node ${node}`,
  ]);
});
panel("plots", sources.doctor, plotsView);
panel("ring", sources.groups, ringView, sources.nodes, selection);
panel("nodes", sources.nodes, nodesView, sources.doctor, selection);
panel("moves", sources.moves, movesView, sources.status);
panel("zookeeper", sources.doctor, zooKeeperView);
panel("locks", sources.locks, locksView, sources.lock, selection);
panel("hotkeys", sources.hotkeys, hotKeysView);
panel("slowlog", sources.slowlog, slowlogView);
panel("events", sources.events, eventsView);
panel("holds", sources.holds, holdsView);
panel("transactions", sources.transactions, transactionsView);

document.addEventListener("click", onClick);
document.addEventListener("pointerdown", onPointer);
document.addEventListener("pointermove", onPointer);
document.addEventListener("keydown", onKey);
document.addEventListener("visibilitychange", pollAll);
pollAll();
// This comes last, because a browser that is set to store nothing throws in it.
setUpTheme();
