// Turns numbers and clients' bytes into short texts. An unknown number is null or NaN.

const UNKNOWN = "–";
const digits = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });
const timeOfDay = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const day = new Intl.DateTimeFormat("en-GB", { month: "short", day: "numeric" });

/** @type {(units: Record<string, number>) => (value: number | null | undefined) => string} */
function scaled(units) {
  const steps = Object.entries(units);
  return (value) => {
    if (typeof value !== "number" || !Number.isFinite(value)) return UNKNOWN;
    const [unit, size] = steps.filter(([, size]) => size <= value).at(-1) ?? steps[0];
    return digits.format(Math.round(value) / size) + unit;
  };
}

export const count = scaled({ "": 1, k: 1e3, M: 1e6, G: 1e9 });
export const percent = scaled({ " %": 1 });
export const bytes = scaled({
  " B": 1,
  " KiB": 2 ** 10,
  " MiB": 2 ** 20,
  " GiB": 2 ** 30,
  " TiB": 2 ** 40,
});
export const micros = scaled({ " µs": 1, " ms": 1e3, " s": 1e6 });
export const millis = scaled({ " ms": 1, " s": 1e3, " min": 60e3, " h": 3600e3, " d": 86400e3 });

/** @type {(ms: number) => string} */
export function time(ms) {
  const isToday = day.format(ms) === day.format(Date.now());
  return (isToday ? "" : `${day.format(ms)} `) + timeOfDay.format(ms);
}

/**
 * Spells out the characters that would be invisible, or would reorder the text around them.
 * @type {(text: string) => string}
 */
export function visible(text) {
  if (text === "") return '""';
  return text.replace(/[\p{Cc}\p{Bidi_Control}]/gu, (character) => {
    const hex = character.charCodeAt(0).toString(16);
    return hex.length > 2 ? `\\u${hex.padStart(4, "0")}` : `\\x${hex.padStart(2, "0")}`;
  });
}
