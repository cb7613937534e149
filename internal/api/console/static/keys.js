// Keyboard shortcuts. The help dialog lists them.
import { byID } from "./dom.js";

/** Switches between the light and the dark theme, and remembers the choice. */
export function toggleTheme() {
  const root = document.documentElement;
  const dark = root.dataset.theme ? root.dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  root.dataset.theme = dark ? "light" : "dark";
  try {
    localStorage.setItem("meros-theme", root.dataset.theme);
  } catch {
    // Storage is blocked: the choice lasts for this page.
  }
}

export function showHelp() {
  /** @type {HTMLDialogElement} */ (byID("help")).showModal();
}

/** @param {number} step rows to move the focus by */
function moveRow(step) {
  const rows = [...document.querySelectorAll("main tbody tr, main .list > li")].filter((row) => row.querySelector("a"));
  const at = rows.findIndex((row) => row.contains(document.activeElement));
  rows[Math.max(0, Math.min(at + step, rows.length - 1))]?.querySelector("a")?.focus();
}

/** @param {string} selector */
const find = (selector) => /** @type {HTMLElement | null} */ (document.querySelector(selector));

/** @type {Record<string, (() => void) | undefined>} */
const shortcuts = {
  "/": () => find("input[type=search]")?.focus(),
  "?": showHelp,
  t: toggleTheme,
  j: () => moveRow(1),
  k: () => moveRow(-1),
  n: () => find("a[rel=next]")?.click(),
  p: () => find("a[rel=prev]")?.click(),
};

/** @param {KeyboardEvent} event */
export function onKey(event) {
  if (event.ctrlKey || event.metaKey || event.altKey || find("dialog[open]")) return;
  if (event.target instanceof HTMLInputElement || event.target instanceof HTMLSelectElement) {
    if (event.key === "Escape") event.target.blur();
    return;
  }
  const section = () => find(`.side nav a[aria-keyshortcuts="${event.key}"]`)?.click();
  const shortcut = /^[0-9]$/.test(event.key) ? section : shortcuts[event.key];
  if (shortcut) {
    event.preventDefault();
    shortcut();
  }
}
