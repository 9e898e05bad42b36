// Builds and updates elements. A string always becomes a text node: nothing here parses markup.

/** @typedef {Node | string | number | false | undefined} Child */
/** @typedef {Record<string, string | number | boolean>} Attributes */

const SVG_TAGS = new Set(["svg", "path", "text"]);
/** A longer table helps nobody, and would make the page slow. This many still show all nodes. */
export const ROWS_MAX = 256;

/** @type {(children: Child[]) => Node[]} */
const toNodes = (children) =>
  children
    .filter((child) => child !== false && child !== undefined)
    .map((child) => (child instanceof Node ? child : new Text(String(child))));

/**
 * Makes an element. A string in place of the attributes is its class.
 * @type {(tag: string, attributes: Attributes | string, ...children: Child[]) => Element}
 */
export function h(tag, attributes, ...children) {
  const element = SVG_TAGS.has(tag)
    ? document.createElementNS("http://www.w3.org/2000/svg", tag)
    : document.createElement(tag);
  const all = typeof attributes === "string" ? { class: attributes } : attributes;
  for (const [name, value] of Object.entries(all)) element.setAttribute(name, String(value));
  element.append(...toNodes(children));
  return element;
}

/** @type {(selector: string) => Element} */
export function find(selector) {
  const element = document.querySelector(selector);
  if (!element) throw new Error(`the page lacks ${selector}`);
  return element;
}

/** @type {(old: Element, next: Element) => void} */
function copyAttributes(old, next) {
  for (const name of old.getAttributeNames()) {
    if (!next.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
}

/**
 * Changes only what differs, so that focus, selected text and scroll positions outlive a poll.
 * @type {(parent: Element, children: Child[]) => void}
 */
export function patch(parent, children) {
  const nodes = toNodes(children);
  nodes.forEach((next, i) => {
    const old = parent.childNodes[i];
    if (!old) {
      parent.append(next);
    } else if (old instanceof Element && next instanceof Element && old.tagName === next.tagName) {
      copyAttributes(old, next);
      patch(old, [...next.childNodes]);
    } else if (!old.isEqualNode(next)) {
      old.replaceWith(next);
    }
  });
  while (parent.childNodes.length > nodes.length) parent.lastChild?.remove();
}

/** @type {(text: string) => Element} */
export const note = (text) => h("p", "note", text);

/**
 * A narrow panel shows each row as a block, so the cells carry their titles along.
 * @template Row
 * @param {Row[]} rows
 * @param {string} ifEmpty
 * @param {[title: string, style: string, cell: (row: Row) => Child | Child[]][]} columns
 */
export function table(rows, ifEmpty, columns) {
  if (rows.length === 0) return note(ifEmpty);
  const titles = columns.map(([title, style]) => h("th", { class: style, scope: "col" }, title));
  const lines = rows
    .slice(0, ROWS_MAX)
    .map((row) =>
      columns.map(([title, style, cell]) =>
        h("td", { class: style, "data-title": title }, ...[cell(row)].flat()),
      ),
    )
    .map((cells) => h("tr", {}, ...cells));
  return h(
    "div",
    { class: "scroll", tabindex: 0 },
    h("table", {}, h("thead", {}, h("tr", {}, ...titles)), h("tbody", {}, ...lines)),
    rows.length > ROWS_MAX && note(`And ${rows.length - ROWS_MAX} more.`),
  );
}
