// Plots the rates and latencies of the whole cluster.

import { h } from "./dom.js";
import { count, micros } from "./format.js";
import { GAP_MS, quantile, rate, samples } from "./history.js";

const WIDTH = 300;
const HEIGHT = 70;
/** The time axis grows from here, so that a page that was just opened shows more than a speck. */
const SPAN_MS_MIN = 20_000;

/** @typedef {(intervals: import("./history.js").Interval[]) => number} Measure */
/** @typedef {[label: string, style: string, measure: Measure]} Series */
/** @typedef {{title: string, format: (value: number) => string, series: Series[]}} Plot */

/** @type {(name: "read_latency" | "write_latency", color: string) => Series[]} */
const latencies = (name, color) => [
  ["median", color, (intervals) => quantile(intervals, name, 0.5)],
  ["p99", "tail", (intervals) => quantile(intervals, name, 0.99)],
];

/** @type {Plot[]} */
const PLOTS = [
  {
    title: "Commands per second",
    format: count,
    series: [
      ["reads", "reads", (intervals) => rate(intervals, "reads")],
      ["writes", "writes", (intervals) => rate(intervals, "writes")],
      ["errors", "broken", (intervals) => rate(intervals, "errors")],
    ],
  },
  { title: "Read latency", format: micros, series: latencies("read_latency", "reads") },
  { title: "Write latency", format: micros, series: latencies("write_latency", "writes") },
];

/** @type {(values: number[]) => number} */
function axisTop(values) {
  const most = Math.max(10, ...values.filter(Number.isFinite));
  const power = 10 ** Math.floor(Math.log10(most));
  return Math.ceil(most / power) * power;
}

/**
 * Returns the runs of points that belong together: no line crosses a time without data.
 * @type {(values: number[], top: number, spanMs: number) => number[][][]}
 */
function runsOf(values, top, spanMs) {
  /** @type {number[][][]} */
  const runs = [];
  samples.forEach(({ timeMs }, i) => {
    if (Number.isNaN(values[i])) return;
    if (!Number.isFinite(values[i - 1]) || timeMs - samples[i - 1].timeMs > GAP_MS) runs.push([]);
    const ageMs = samples[samples.length - 1].timeMs - timeMs;
    runs.at(-1)?.push([WIDTH * (1 - ageMs / spanMs), HEIGHT * (1 - values[i] / top)]);
  });
  return runs;
}

/** @type {(runs: number[][][], style: string) => Element[]} */
function curve(runs, style) {
  const lines = runs.map((run) => `M${run.join("L")}h0`);
  const areas = runs.map((run, i) => `${lines[i]}V${HEIGHT}H${run[0][0]}Z`);
  return [
    h("path", { class: `area ${style}`, d: areas.join("") }),
    h("path", { class: `line ${style}`, d: lines.join("") }),
  ];
}

/** @type {(plot: Plot) => Element} */
function plot({ title, format, series }) {
  const values = series.map(([, , measure]) => samples.map(({ intervals }) => measure(intervals)));
  const top = axisTop(values.flat());
  const spanMs = Math.max(SPAN_MS_MIN, samples[samples.length - 1].timeMs - samples[0].timeMs);
  const figures = series.map(([label, style], i) =>
    h("div", style, h("dt", "dot", label), h("dd", {}, format(values[i].at(-1) ?? NaN))),
  );
  // A line along the axis would look like errors where there are none.
  const curves = series.flatMap(([, style], i) =>
    values[i].some(Boolean) ? curve(runsOf(values[i], top, spanMs), style) : [],
  );
  return h(
    "div",
    "panel plot",
    h("header", {}, h("h2", {}, title), h("p", {}, `last ${Math.round(spanMs / 1000)} s`)),
    h("dl", {}, ...figures),
    h("small", "axis", curves.length > 0 ? format(top) : "no traffic"),
    h(
      "svg",
      { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": true },
      h("path", {
        class: "grid",
        d: `M0 0H${WIDTH}M0 ${HEIGHT / 2}H${WIDTH}M0 ${HEIGHT}H${WIDTH}`,
      }),
      ...curves,
    ),
  );
}

export const plotsView = () => PLOTS.map(plot);
