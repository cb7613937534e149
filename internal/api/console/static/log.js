// Shows the end of a sandbox file and follows it as it grows.
import { toast } from "./dom.js";
import { follow, get } from "./net.js";

/**
 * A part of a log, between two cursors that only the master reads. The next chunk replaces a passing one.
 * @typedef {{text: string, start: string, end: string, note?: string, failed?: boolean, passing?: boolean}} Chunk
 */

/** The cursors of a log's two ends. */
const logStart = "0";
const logEnd = "-1";

/** How many characters the page keeps. */
const maxText = 2_000_000;

/** @type {{pane: HTMLElement, end: string, stop: AbortController} | null} */
let shown = null;

/** @param {Chunk} chunk */
function render(chunk) {
  const span = document.createElement("span");
  span.textContent = chunk.text;
  span.dataset.start = chunk.start;
  span.toggleAttribute("data-passing", chunk.passing === true);
  if (chunk.note) {
    const note = document.createElement("span");
    note.className = "note";
    note.textContent = chunk.note;
    span.prepend(note);
  }
  return span;
}

/** @param {HTMLElement} pane */
const startOf = (pane) => pane.firstElementChild?.getAttribute("data-start") ?? logStart;

/** @param {HTMLElement} pane */
function offerEarlier(pane) {
  const button = document.getElementById("earlier");
  if (button) button.hidden = startOf(pane) === logStart;
}

/** Loads the part of the file before the first one that is shown. */
export async function loadEarlier() {
  const pane = shown?.pane;
  if (!pane) return;
  const before = startOf(pane);
  try {
    /** @type {Chunk} */
    const chunk = await (await get(`${pane.dataset.log}&before=${encodeURIComponent(before)}`)).json();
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
  const state = { pane, end: same && shown ? shown.end : logEnd, stop: new AbortController() };
  shown = state;
  /** @param {Chunk} chunk */
  const append = (chunk) => {
    const atEnd = pane.scrollHeight - pane.scrollTop - pane.clientHeight < 40;
    pane.querySelector("[data-passing]")?.remove();
    if (!chunk.failed) state.end = chunk.end;
    if (chunk.text || chunk.note) pane.append(render(chunk));
    let excess = (pane.textContent ?? "").length - maxText;
    while (excess > 0 && pane.firstElementChild && pane.childElementCount > 1) {
      excess -= (pane.firstElementChild.textContent ?? "").length;
      pane.firstElementChild.remove();
    }
    if (atEnd) pane.scrollTop = pane.scrollHeight;
    offerEarlier(pane);
  };
  follow(() => `${pane.dataset.log}&from=${encodeURIComponent(state.end)}`, state.stop.signal, append, () => {});
}
