// The panel of the causes for which writes wait. Those that act now come first.

import { h, table } from "./dom.js";
import { count } from "./format.js";
import { GAP_MS } from "./history.js";
import { chip } from "./nodes.js";

/** @type {{holds: Hold[], timeMs: number, rows: (Hold & {rate: number})[]}} */
let last = { holds: [], timeMs: 0, rows: [] };

/**
 * A rate is unknown after a pause, and where a node has restarted or was missing from the last reply.
 * @type {(holds: Hold[], timeMs: number) => (Hold & {rate: number})[]}
 */
function withRates(holds, timeMs) {
  const before = new Map(last.holds.map((o) => [`${o.node} ${o.cause}`, o.count]));
  const elapsedMs = timeMs - last.timeMs;
  return holds.map((hold) => {
    const more = hold.count - (before.get(`${hold.node} ${hold.cause}`) ?? NaN);
    const isKnown = more >= 0 && elapsedMs > 0 && elapsedMs < GAP_MS;
    return { ...hold, rate: isKnown ? (1000 * more) / elapsedMs : NaN };
  });
}

/** @type {(holds: Hold[]) => import("./dom.js").Child[]} */
export function holdsView(holds) {
  if (holds !== last.holds)
    last = { holds, timeMs: Date.now(), rows: withRates(holds, Date.now()) };
  last.rows.sort((a, b) => (b.rate || 0) - (a.rate || 0) || b.count - a.count);
  return [
    table(last.rows, "No write has had to wait.", [
      ["Cause", "", (o) => h("code", {}, o.cause)],
      ["Node", "", (o) => chip(o.node)],
      ["Waits/s", "number", (o) => count(o.rate)],
      ["In all", "number", (o) => count(o.count)],
      ["Until", "text muted", (o) => o.until],
    ]),
  ];
}
