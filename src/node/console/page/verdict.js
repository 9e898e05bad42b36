// Shows the doctor's verdict, or that there is none. An old verdict is never shown.

import { h } from "./dom.js";
import { withoutCodes } from "./errors.js";
import { time, visible } from "./format.js";
import { sources } from "./state.js";

const TITLES = { healthy: "Healthy", warning: "Needs attention", broken: "Broken" };
const ICONS = {
  healthy: "M7 12.5l3.5 3.5 6.5-7.5",
  warning: "M12 7v6M12 17h0",
  broken: "M8 8l8 8M16 8l-8 8",
  unknown: "M7 12h0M12 12h0M17 12h0",
};

/**
 * A browser would break a line behind the dashes of an option.
 * @type {(text: string) => (Element | string)[]}
 */
const wholeOptions = (text) =>
  text.split(/(--[a-z-]{1,30})/).map((part, i) => (i % 2 ? h("span", "option", part) : part));

/**
 * The doctor puts commands between backticks. A finding's `what` is exempt, as it may name a key.
 * @type {(text: string) => (Element | string)[]}
 */
const prose = (text) =>
  text
    .split("`")
    .map(wholeOptions)
    .flatMap((parts, i) => (i % 2 ? [h("code", {}, ...parts)] : parts));

/** @type {(finding: Finding) => Element} */
function finding({ severity, what, why, mend }) {
  return h(
    "li",
    {},
    h("span", `badge ${severity === "note" ? "unknown" : severity}`, severity),
    h("p", {}, h("b", {}, visible(withoutCodes(what))), " ", h("span", "muted", ...prose(why))),
    h("p", {}, ...prose(mend)),
  );
}

/** @type {(tone: keyof ICONS, title: string, summary: string, findings?: Finding[]) => Element} */
function banner(tone, title, summary, findings = []) {
  return h(
    "div",
    `verdict ${tone}`,
    h("svg", { viewBox: "0 0 24 24", "aria-hidden": true }, h("path", { d: ICONS[tone] })),
    h("div", {}, h("h2", { "aria-live": "polite" }, title), h("p", {}, ...prose(summary))),
    findings.length > 0 && h("ul", {}, ...findings.map(finding)),
  );
}

export function verdictView() {
  const { data, error, errorCode, isSilent, heardMs } = sources.doctor;
  if (isSilent) {
    const since = heardMs > 0 ? `Its last answer came at ${time(heardMs)}. ` : "";
    const advice = "Open the console of another node, or run `dougong doctor`.";
    return banner("broken", "This node does not answer", since + advice);
  }
  if (errorCode === "CLUSTERDOWN") {
    const cause = "This node reaches no majority, and has no copy of the users to check a login. ";
    const advice = "Start the missing nodes, or open the console of another node.";
    return banner("broken", TITLES.broken, cause + advice);
  }
  if (!data) return banner("unknown", "No verdict", error || "Asking the nodes…");
  return banner(data.verdict, TITLES[data.verdict], data.summary, data.findings);
}
