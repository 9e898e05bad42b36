// Shows the nodes, and gives each the color that it has everywhere on the page.

import { h, table } from "./dom.js";
import { bytes, count, micros, millis, percent } from "./format.js";
import { rate, samples, vitals } from "./history.js";
import { selected } from "./state.js";

/** The style sheet has this many. Beyond, selecting a node tells it from others of its color. */
const COLORS = 10;

/** @type {(node: number) => string} */
export const colorOf = (node) => `color-${node % COLORS}`;

/** @type {(node: number) => Element} */
export const chip = (node) => h("span", `chip ${colorOf(node)}`, node);

/** @type {(member: Member) => Element} */
function stateOf({ node, connected, disk_full, state }) {
  if (!connected) return h("span", "badge broken", "down");
  if (disk_full) return h("span", "badge broken", "disk full");
  if (vitals.size > 0 && !vitals.has(node)) return h("span", "badge warning", "no report");
  return state === "member" ? h("span", "badge healthy", "up") : h("span", "badge warning", state);
}

/** @type {(member: Member) => Element} */
function nameOf({ node, client, peer, zone, host }) {
  const own = vitals.get(node);
  const place = zone || (client.includes(host) ? "" : host);
  const facts = [place, own?.version, own && `up ${millis(own.uptime_ms)}`].filter(Boolean);
  // A long name wraps best between its labels.
  const name = (client || peer).split(/(?<=\.)(?=\D)/).flatMap((label) => [label, h("wbr", {})]);
  return h(
    "button",
    { type: "button", class: "node", "data-node": node, "aria-pressed": selected.node === node },
    chip(node),
    h("span", {}, ...name, h("small", {}, facts.join(" · "))),
  );
}

/** @type {(member: Member) => Element[] | string} */
function diskOf({ connected, disk_full, disk_free_bytes: free, disk_total_bytes: total }) {
  if (!connected || free === null || total === null) return bytes(null);
  return [
    h("span", {}, bytes(free)),
    h("progress", {
      class: disk_full ? "broken" : "",
      value: free,
      max: total,
      "aria-label": "Disk free",
    }),
  ];
}

/**
 * Only leaders measure a lag, so 0 says nothing about a node that is down.
 * @type {(member: Member) => string}
 */
const lagOf = ({ connected, lag_seconds: lag }) =>
  millis(lag === null || (lag === 0 && !connected) ? null : 1e3 * lag);

/** @type {(member: Member, name: "commands" | "cpu_us") => number} */
function rateOf({ node }, name) {
  return rate(samples.at(-1)?.intervals.filter(({ now }) => now.node === node) ?? [], name);
}

/** @type {(members: Member[]) => Element[]} */
export function nodesView(members) {
  const rows = members
    .filter((m) => m.state !== "gone")
    .sort((a, b) => Number(a.connected) - Number(b.connected));
  return [
    table(rows, "This node has not joined a cluster yet.", [
      ["Node", "text", nameOf],
      ["State", "", stateOf],
      ["Leads", "number", (m) => `${m.leads} of ${m.replicas}`],
      ["Distance", "number", (m) => micros(1e3 * (m.round_trip_ms ?? Number.NaN))],
      ["Lag", "number", lagOf],
      ["Cmd/s", "number", (m) => count(rateOf(m, "commands"))],
      ["Clients", "number", (m) => count(vitals.get(m.node)?.clients)],
      ["CPU", "number", (m) => percent((100 * rateOf(m, "cpu_us")) / 1e6)],
      ["Memory", "number", (m) => bytes(vitals.get(m.node)?.memory_bytes)],
      ["Disk free", "number", diskOf],
    ]),
  ];
}
