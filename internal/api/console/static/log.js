// Shows the end of a sandbox file and follows it as it grows.
import { toast } from "./dom.js";
import { follow, get } from "./net.js";

/**
 * A part of a file, from the byte at start to the one before end.
 * @typedef {{text: string, start: number, end: number, note?: string, failed?: boolean}} Chunk
 */

/** How many characters the page keeps. */
const maxText = 2_000_000;

/** @type {{pane: HTMLElement, end: number, stop: AbortController} | null} */
let shown = null;

/** @param {Chunk} chunk */
function render(chunk) {
  const span = document.createElement("span");
  span.textContent = chunk.text;
  span.dataset.start = String(chunk.start);
  if (chunk.note) {
    const note = document.createElement("span");
    note.className = "note";
    note.textContent = chunk.note;
    span.prepend(note);
  }
  return span;
}

/** @param {HTMLElement} pane */
const startOf = (pane) => Number(pane.firstElementChild?.getAttribute("data-start") ?? 0);

/** @param {HTMLElement} pane */
function offerEarlier(pane) {
  const button = document.getElementById("earlier");
  if (button) button.hidden = startOf(pane) === 0;
}

/** Loads the part of the file before the first one that is shown. */
export async function loadEarlier() {
  const pane = shown?.pane;
  if (!pane) return;
  const before = startOf(pane);
  try {
    /** @type {Chunk} */
    const chunk = await (await get(`${pane.dataset.log}&before=${before}`)).json();
    if (chunk.failed) return toast(chunk.note ?? "");
    if (startOf(pane) !== before) return;
    const span = render(chunk);
    pane.prepend(span);
    pane.scrollTop = Math.max(0, span.offsetHeight - pane.clientHeight / 2);
    offerEarlier(pane);
  } catch {
    toast("The earlier part could not be loaded.");
  }
}

/** Follows the file that the page shows, if it shows one and the tab is visible. */
export function syncLog() {
  const pane = document.querySelector("pre[data-log]");
  const same = shown !== null && shown.pane === pane;
  if (same && !document.hidden && !shown?.stop.signal.aborted) return;
  shown?.stop.abort();
  if (!(pane instanceof HTMLElement) || document.hidden) return;
  const state = { pane, end: same && shown ? shown.end : -1, stop: new AbortController() };
  shown = state;
  /** @param {Chunk} chunk */
  const append = (chunk) => {
    const atEnd = pane.scrollHeight - pane.scrollTop - pane.clientHeight < 40;
    pane.querySelector("[data-passing]")?.remove();
    if (!chunk.failed) state.end = chunk.end;
    if (chunk.text || chunk.note) pane.append(render(chunk));
    if (chunk.failed || chunk.end === 0) pane.lastElementChild?.toggleAttribute("data-passing", !chunk.text && !!chunk.note);
    let excess = (pane.textContent ?? "").length - maxText;
    while (excess > 0 && pane.firstElementChild) {
      excess -= (pane.firstElementChild.textContent ?? "").length;
      pane.firstElementChild.remove();
    }
    if (atEnd) pane.scrollTop = pane.scrollHeight;
    offerEarlier(pane);
  };
  follow(() => `${pane.dataset.log}&from=${state.end}`, state.stop.signal, append, () => {});
}
