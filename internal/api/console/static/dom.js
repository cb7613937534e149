// Updates the page in place, so that focus, selection and scroll positions survive.

/**
 * Returns an element that the layout always has.
 * @param {string} id
 * @returns {HTMLElement}
 */
export function byID(id) {
  const element = document.getElementById(id);
  if (!element) throw new Error(`the page has no element ${id}`);
  return element;
}

/**
 * Parses a page or a part of one that a master has rendered.
 * @param {string} html
 * @returns {Document}
 */
export function parse(html) {
  const page = new DOMParser().parseFromString(html, "text/html");
  showTimes(page);
  showAddresses(page);
  isolateNames(page.body);
  return page;
}

/**
 * Completes the commands that take the address of a page. A master behind a proxy does not know it.
 * @param {Document} page
 */
export function showAddresses(page) {
  for (const command of page.querySelectorAll("code[data-page]")) {
    const address = new URL(command.getAttribute("data-page") ?? "", location.href).href;
    command.append(` '${address.replaceAll("'", "%27")}'`);
  }
}

/**
 * Runs a change of the page. If that removes the element with the focus, one nearby gets the focus.
 * @param {() => void} change
 */
export function keepingFocus(change) {
  const main = byID("main");
  const focused = document.activeElement;
  const around = [];
  for (let e = focused?.parentElement; e && e !== main && main.contains(e); e = e.parentElement) around.push(e);

  change();
  if (!focused || focused.isConnected) return;
  const nearest = around.find((e) => e.isConnected);
  (nearest?.querySelector("button") ?? nearest?.querySelector("a") ?? main).focus({ preventScroll: true });
}

const letter = String.raw`[\p{sc=Hebrew}\p{sc=Arabic}\p{sc=Syriac}\p{sc=Thaana}\p{sc=Nko}\p{sc=Adlam}]`;
/** Matches right-to-left words with the signs and numbers between them, and the numbers that follow. */
const rightToLeft = new RegExp(String.raw`(${letter}(?:[^\p{L}\n]*?${letter})*\p{M}*(?:[ ,.:_-]*\p{Nd}+)*)`, "u");

/**
 * Puts the right-to-left names in a sentence into elements of their own. Otherwise they swap places with
 * the signs beside them. The master has done so for values that stand alone.
 * @param {Element} root
 */
export function isolateNames(root) {
  if (!rightToLeft.test(root.textContent ?? "")) return;
  for (const element of [root, ...root.querySelectorAll(":not(bdi, option, svg *)")]) {
    for (const node of [...element.childNodes]) {
      if (!(node instanceof Text) || !rightToLeft.test(node.data)) continue;
      const parts = node.data.split(rightToLeft);
      node.replaceWith(...parts.map((text, i) => (i % 2 ? Object.assign(document.createElement("bdi"), { textContent: text }) : text)));
    }
  }
}

/** @param {Node} node */
const keyOf = (node) => (node instanceof Element ? (node.getAttribute("data-key") ?? node.id) : "");

/**
 * Makes old look like next. Children with a data-key or an id keep their identity when they move,
 * and elements with data-keep belong to a script and are left alone.
 * @param {Node} old
 * @param {Node} next
 */
export function morph(old, next) {
  if (!(old instanceof Element && next instanceof Element)) {
    if (old.nodeValue !== next.nodeValue) old.nodeValue = next.nodeValue;
    return;
  }
  if (old.hasAttribute("data-keep") && next.hasAttribute("data-keep")) return;
  if (old instanceof HTMLDetailsElement) next.toggleAttribute("open", old.open); // the reader's choice
  for (const name of old.getAttributeNames()) {
    if (!next.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  const wanted = new Set([...next.childNodes].map(keyOf));
  /** @type {Map<string, ChildNode>} */
  const keyed = new Map();
  for (const child of [...old.childNodes]) {
    const key = keyOf(child);
    if (key && wanted.has(key)) keyed.set(key, child);
    else if (key) child.remove();
  }
  let at = old.firstChild;
  for (const child of [...next.childNodes]) {
    if (child instanceof Text && child.data.trim() === "" && !(at instanceof Text)) {
      old.insertBefore(child, at);
      continue;
    }
    const key = keyOf(child);
    // Drop what stands before a keyed element: moving the element would lose its focus.
    while (keyed.has(key) && at && !keyOf(at)) {
      const after = at.nextSibling;
      at.remove();
      at = after;
    }
    const match = key ? keyed.get(key) : at && !keyOf(at) ? at : null;
    keyed.delete(key);
    if (!match || match.nodeName !== child.nodeName) {
      old.insertBefore(child, at);
      continue;
    }
    if (match === at) at = at.nextSibling;
    else old.insertBefore(match, at);
    morph(match, child);
  }
  while (at) {
    const after = at.nextSibling;
    at.remove();
    at = after;
  }
}

/**
 * Says how far a moment is from now, as in "3 min ago".
 * @param {number} milliseconds
 */
function relative(milliseconds) {
  const seconds = Math.abs(milliseconds) / 1000;
  if (seconds < 2) return "now";
  let text = `${Math.round(seconds / 86400)} d`;
  if (seconds > 730 * 86400) text = `${Math.round(seconds / 86400 / 365.25)} years`;
  else if (seconds < 90) text = `${Math.round(seconds)} s`;
  else if (seconds < 90 * 60) text = `${Math.round(seconds / 60)} min`;
  else if (seconds < 48 * 3600) text = `${Math.round(seconds / 3600)} h`;
  return milliseconds < 0 ? `${text} ago` : `in ${text}`;
}

/**
 * Writes times relative to now, or in the reader's time zone where they have the class "clock".
 * @param {Document} page
 */
export function showTimes(page) {
  for (const element of page.querySelectorAll("time")) {
    const at = new Date(element.dateTime);
    element.title ||= at.toLocaleString(undefined, { timeZoneName: "short" });
    const text = element.classList.contains("clock") ? element.title : relative(at.getTime() - Date.now());
    if (element.textContent !== text) element.textContent = text;
  }
}

let toastTimer = 0;

/**
 * Shows a message for a few seconds.
 * @param {string} text
 */
export function toast(text) {
  byID("toast").textContent = text;
  isolateNames(byID("toast"));
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => (byID("toast").textContent = ""), 5000);
}
