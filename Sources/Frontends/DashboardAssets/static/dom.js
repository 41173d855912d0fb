// Builds elements. Strings always become text nodes; the content security policy forbids parsing them as HTML.

export const byId = (id) => document.getElementById(id);

function build(node, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") node.addEventListener(name.replace(/^on/, ""), value);
    else if (value != null && value !== false) node.setAttribute(name, value === true ? "" : value);
  }
  node.append(...children.flat().filter((child) => child != null && child !== false));
  return node;
}

/** An HTML element. A function, such as `onclick`, becomes a listener. Null and false are omitted. */
export function el(tag, attributes = {}, ...children) {
  return build(document.createElement(tag), attributes, children);
}

/** As `el`, for SVG. */
export function svg(tag, attributes = {}, ...children) {
  return build(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

/** A symbol of icons.mustache. */
export function icon(name) {
  return svg("svg", { class: "glyph", "aria-hidden": "true" }, svg("use", { href: `#icon-${name}` }));
}

/** @param {"good" | "warn" | "bad" | "volume" | "nfs" | ""} tone */
export function badge(text, tone = "") {
  return el("span", { class: `badge ${tone}` }, text);
}

/**
 * Makes `parent` show `children`. Nodes that are equal to the present ones stay, so a live update keeps the focus and the selection.
 * A kept node keeps its listeners too: give it an attribute, such as `data-id`, for everything that they depend on.
 */
export function update(parent, ...children) {
  const wanted = [...el("div", {}, ...children).childNodes];
  const present = [...parent.childNodes];
  wanted.forEach((node, index) => {
    const old = present[index];
    if (!old) parent.append(node);
    else if (old.isEqualNode(node)) return;
    else if (old.hasChildNodes() && old.cloneNode().isEqualNode(node.cloneNode())) update(old, ...node.childNodes);
    else old.replaceWith(node);
  });
  present.slice(wanted.length).forEach((node) => node.remove());
}
