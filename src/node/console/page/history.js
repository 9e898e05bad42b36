// Derives rates and quantiles from the totals that the nodes report. Only the browser keeps them.

export const WINDOW_MS = 120_000;
/** After a longer pause, as in a hidden tab, an average would pass for the present. */
export const GAP_MS = 6000;
const TOTALS = /** @type {const} */ ([
  "commands",
  "reads",
  "writes",
  "errors",
  "cpu_us",
  "zookeeper_reads",
  "zookeeper_writes",
]);

/** @typedef {{before: Vitals, now: Vitals}} Interval */
/** @typedef {{timeMs: number, intervals: Interval[]}} Sample */

/** @type {Sample[]} */
export const samples = [];
/** @type {Map<number, Vitals>} */
export const vitals = new Map();

/**
 * Totals start again after a restart, and after CONFIG RESETSTAT.
 * @type {(before: Vitals, now: Vitals) => boolean}
 */
function continues(before, now) {
  const elapsedMs = now.uptime_ms - before.uptime_ms;
  return elapsedMs > 0 && elapsedMs < GAP_MS && TOTALS.every((name) => now[name] >= before[name]);
}

/** @type {(nodes: Diagnosis["nodes"], timeMs: number) => void} */
export function record(nodes, timeMs) {
  const answers = nodes.filter((node) => node.answered);
  const intervals = answers.flatMap((now) => {
    const before = vitals.get(now.node);
    return before && continues(before, now) ? [{ before, now }] : [];
  });
  vitals.clear();
  for (const now of answers) vitals.set(now.node, now);
  // The very first poll yields no rate, and would leave a gap at the left of the plots.
  if (samples.length === 1 && samples[0].intervals.length === 0) samples.pop();
  samples.push({ timeMs, intervals });
  while (samples[0].timeMs < timeMs - WINDOW_MS) samples.shift();
}

/** @type {(values: number[]) => number} */
const sum = (values) => values.reduce((a, b) => a + b, 0);

/**
 * Returns the sum of the nodes' rates per second, each by its own clock, or NaN without any.
 * @type {(intervals: Interval[], name: (typeof TOTALS)[number]) => number}
 */
export function rate(intervals, name) {
  const rates = intervals.map(
    ({ before, now }) => (1000 * (now[name] - before[name])) / (now.uptime_ms - before.uptime_ms),
  );
  return rates.length > 0 ? sum(rates) : NaN;
}

/**
 * Returns microseconds, or NaN without commands. Bucket b counts from 2^(b-1) up to 2^b.
 * @type {(intervals: Interval[], name: "read_latency" | "write_latency", q: number) => number}
 */
export function quantile(intervals, name, q) {
  const counts = (intervals[0]?.now[name] ?? []).map((_, b) =>
    sum(intervals.map(({ before, now }) => Math.max(0, now[name][b] - before[name][b]))),
  );
  let rank = q * sum(counts);
  for (const [b, count] of counts.entries()) {
    if (count > 0 && rank <= count) return 2 ** (b - 1 + rank / count);
    rank -= count;
  }
  return NaN;
}
