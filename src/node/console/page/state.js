// What the page knows: the node's replies, and what the user has selected.

import { Source } from "./source.js";

export const LOCKS_MAX = 200;

/** @type {{node?: number, group?: number, lock?: string}} */
export const selected = {};

/**
 * A reply whose cost grows with the number of groups is asked for less often in proportion.
 * @type {(leastMs: number, msPerGroup?: number) => () => number}
 */
function every(leastMs, msPerGroup = 0) {
  return () => Math.max(leastMs, msPerGroup * (sources.status.data?.groups ?? 0));
}

function lockPath() {
  return selected.lock === undefined ? undefined : `lock?name=${encodeURIComponent(selected.lock)}`;
}

/** @type {{[Name in keyof Replies]: Source<Replies[Name]>}} */
export const sources = {
  status: new Source(() => "status", every(2000)),
  doctor: new Source(() => "doctor", every(1000), 2000),
  nodes: new Source(() => "nodes", every(1000), 2000),
  groups: new Source(() => "groups", every(2000, 10)),
  moves: new Source(() => "moves", every(1000, 2)),
  events: new Source(() => "events", every(2000)),
  holds: new Source(() => "holds", every(3000)),
  hotkeys: new Source(() => "hotkeys", every(2000)),
  slowlog: new Source(() => "slowlog", every(5000)),
  transactions: new Source(() => "transactions", every(5000)),
  locks: new Source(() => `locks?count=${LOCKS_MAX}`, every(3000, 60)),
  lock: new Source(lockPath, every(2000)),
};
