// Keeps the page live, and moves between pages without loading the document again.
import { closeDialog, confirmAction } from "./actions.js";
import { byID, isolateNames, keepingFocus, morph, parse, showAddresses, showTimes, toast } from "./dom.js";
import { download } from "./download.js";
import { onKey, showHelp, toggleTheme } from "./keys.js";
import { loadEarlier, syncLog } from "./log.js";
import { endSession, follow, get, resolve } from "./net.js";

const root = new URL(".", location.href).href;
/** Ends the stream or the load that is in flight. */
let stop = new AbortController();
/** The timer that applies what the reader has typed into a filter, or 0. */
let typing = 0;

/** @param {string} href an address within the console */
const pathOf = (href) => `./${href.slice(root.length).split("#")[0]}`;

/**
 * @param {boolean} live
 * @param {string} [banner]
 */
function showState(live, banner = "") {
  const state = byID("live");
  state.dataset.state = live ? "live" : "stale";
  state.textContent = live ? "Live" : "Not live";
  byID("offline").textContent = banner;
}

/** Returns the filter's controls that show something else than the list is filtered by. */
function staleControls() {
  const controls = /** @type {NodeListOf<HTMLInputElement | HTMLSelectElement>} */ (document.querySelectorAll(".filters [name]"));
  return [...controls].filter((control) => control.value.trim() !== filterOf(control));
}

/**
 * Returns the value that the master has given a control. The reader's changes do not affect it.
 * @param {HTMLInputElement | HTMLSelectElement} control
 */
function filterOf(control) {
  if (control instanceof HTMLInputElement) return control.defaultValue.replace(/[\r\n]/g, "").trim(); // as its value is
  return [...control.options].find((option) => option.defaultSelected)?.value ?? "";
}

/** @param {string} html */
function show(html) {
  const app = parse(html).getElementById("app");
  if (!app) throw new Error("the answer is not a page of the console");
  keepingFocus(() => morph(byID("app"), app));
  if (!typing) {
    for (const control of staleControls()) control.value = filterOf(control);
  }
  document.title = byID("app").dataset.title ?? "";
  syncLog();
}

/** Follows the current page. A hidden tab does not: browsers allow few connections to one host. */
function listen() {
  stop.abort();
  stop = new AbortController();
  syncLog();
  if (document.hidden) return;
  if (byID("app").hasAttribute("data-static")) return showState(false);
  const path = pathOf(location.href);
  /** @param {string} html */
  const update = (html) => {
    show(html);
    showState(true);
  };
  /** @param {number} status */
  const trouble = (status) => {
    if (status === 401 || status === 403) go(location.href, "replace");
    else if (status === 429) showState(false, "The master gets too many requests. This page may be out of date.");
    else showState(false, "Reconnecting to the leading master. This page may be out of date.");
  };
  follow(() => path, stop.signal, update, trouble);
}

/**
 * Shows another page.
 * @param {string} href
 * @param {"push" | "replace"} mode
 */
async function go(href, mode) {
  clearTimeout(typing);
  typing = 0;
  closeDialog(); // it asks about the page that is being left
  stop.abort();
  const { signal } = (stop = new AbortController());
  try {
    const html = await (await get(pathOf(href), signal)).text();
    const elsewhere = new URL(href).pathname !== location.pathname;
    show(html);
    if (mode === "push" && href !== location.href) history.pushState(null, "", href);
    else history.replaceState(null, "", href);
    if (elsewhere) {
      scrollTo(0, 0);
      byID("main").focus({ preventScroll: true });
    }
    if (location.hash) document.getElementById(location.hash.slice(1))?.scrollIntoView();
  } catch {
    if (signal.aborted) return;
    toast("No master answers.");
  }
  listen();
}

async function signOut() {
  stop.abort(); // the stream would reload the page as soon as the cookie is gone
  const { revoked, forgotten, why } = await endSession();
  if (revoked) return location.replace(resolve(pathOf(location.href)));
  if (!forgotten) {
    listen();
    return toast(`You are still signed in. ${why}`);
  }
  await go(location.href, "replace");
  toast(`This browser is signed out, but its session could not be revoked. ${why}`);
}

/** @type {Record<string, (() => void) | undefined>} */
const buttons = {
  theme: toggleTheme,
  keys: showHelp,
  earlier: loadEarlier,
  signout: signOut,
  "confirm-cancel": closeDialog,
};

document.addEventListener("click", (event) => {
  const target = event.target instanceof Element ? event.target.closest("a, button") : null;
  if (target instanceof HTMLButtonElement) {
    if (!target.dataset.action && !target.dataset.preview) buttons[target.id]?.();
    else if (staleControls().length > 0) toast("The list does not show your search yet. Try again.");
    else confirmAction(target, listen);
    return;
  }
  const link = target?.getAttribute("href");
  if (!target || !link || link.startsWith("#") || target.hasAttribute("target")) return;
  const href = new URL(link, location.href).href;
  if (!href.startsWith(root)) return;
  if (target.hasAttribute("download")) {
    event.preventDefault();
    download(pathOf(href));
  } else if (!event.ctrlKey && !event.metaKey && !event.shiftKey && !event.altKey) {
    event.preventDefault();
    go(href, "push");
  }
});

/** @param {Event} event */
function filter(event) {
  const form = event.target instanceof Element ? event.target.closest("form.filters") : null;
  if (!(form instanceof HTMLFormElement)) return;
  event.preventDefault();
  const url = new URL(form.action);
  for (const [name, value] of new FormData(form)) {
    if (value) url.searchParams.set(name, String(value));
  }
  clearTimeout(typing);
  const page = location.pathname;
  const apply = () => {
    typing = 0;
    if (page === location.pathname) go(url.href, "replace");
  };
  typing = setTimeout(apply, event.type === "input" ? 250 : 0);
}

document.addEventListener("input", filter);
document.addEventListener("submit", filter);
document.addEventListener("keydown", onKey);
document.addEventListener("visibilitychange", listen);
byID("confirm").addEventListener("close", () => {
  // An update may have removed the button that opened the dialog.
  if (!byID("app").contains(document.activeElement)) byID("main").focus({ preventScroll: true });
});
addEventListener("popstate", () => go(location.href, "replace"));
setInterval(() => showTimes(document), 1000);
showTimes(document);
showAddresses(document);
isolateNames(byID("app"));
listen();
