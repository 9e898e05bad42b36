// The panel of ZooKeeper's tree. It shows only counts, because ACLs guard the paths.

import { h, table } from "./dom.js";
import { bytes, count } from "./format.js";
import { rate, samples, vitals } from "./history.js";
import { chip } from "./nodes.js";

export const isZooKeeperUsed = () =>
  [...vitals.values()].some((v) => v.zookeeper_znodes + v.zookeeper_connections > 0);

/** @type {(v: Vitals, name: "zookeeper_reads" | "zookeeper_writes") => string} */
function rateAt(v, name) {
  const intervals = samples.at(-1)?.intervals.filter(({ now }) => now.node === v.node);
  return count(rate(intervals ?? [], name));
}

/** @type {(leader: Vitals) => string[]} */
const factsOfTree = (leader) => [
  `${count(leader.zookeeper_znodes)} znodes`,
  `${count(leader.zookeeper_ephemerals)} ephemeral`,
  bytes(leader.zookeeper_data_bytes),
  `${count(leader.zookeeper_sessions)} session${leader.zookeeper_sessions === 1 ? "" : "s"}`,
];

/** @type {() => import("./dom.js").Child[]} */
export function zooKeeperView() {
  const nodes = [...vitals.values()];
  const leader = nodes.find((v) => v.zookeeper_znodes > 0);
  return [
    table(nodes, "No node has reported.", [
      ["Node", "", (v) => chip(v.node)],
      ["Connections", "number", (v) => count(v.zookeeper_connections)],
      ["Watches", "number", (v) => count(v.zookeeper_watches)],
      ["Reads/s", "number", (v) => rateAt(v, "zookeeper_reads")],
      ["Writes/s", "number", (v) => rateAt(v, "zookeeper_writes")],
    ]),
    h("p", "splits", h("b", {}, "Tree "), leader ? factsOfTree(leader).join(" · ") : "unknown"),
  ];
}
