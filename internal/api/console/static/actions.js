// Asks for confirmation of an action and sends it.
import { byID, isolateNames, toast } from "./dom.js";
import { request } from "./net.js";

/**
 * The master's answer. With an action it is a question, and the dialog's button then sends that action.
 * @typedef {{message: string, action?: string, verb?: string}} Answer
 */

/** Counts the dialogs, so that a late answer does not change a later one. */
let opened = 0;

export function closeDialog() {
  /** @type {HTMLDialogElement} */ (byID("confirm")).close();
}

/**
 * Opens the dialog that a button describes. The button has either data-action and data-text, or
 * data-preview, which is the address that answers with both.
 * @param {HTMLElement} button
 * @param {() => void} onDone called after the action has succeeded
 */
export function confirmAction(button, onDone) {
  // Copied now: a live update may change the button while the dialog is open.
  const { preview, title = "", text = "Checking what this would do…", value, verb = "" } = button.dataset;
  let { action } = button.dataset;
  const own = ++opened;
  const dialog = /** @type {HTMLDialogElement} */ (byID("confirm"));
  const input = /** @type {HTMLInputElement} */ (byID("confirm-value"));
  const submit = /** @type {HTMLButtonElement} */ (byID("confirm-submit"));
  const error = byID("confirm-error");

  /** @param {Answer} question */
  const ask = (question) => {
    action = question.action;
    byID("confirm-text").textContent = question.message;
    byID("confirm-field").hidden = input.disabled = true;
    submit.textContent = question.verb ?? verb;
    byID("confirm-cancel").focus(); // so that a second Enter does not confirm what nobody has read
  };

  /**
   * @param {string} path
   * @param {"GET" | "POST"} method
   * @param {string} silence what to say if the master does not answer
   */
  const send = async (path, method, silence) => {
    submit.disabled = true;
    error.textContent = "";
    /** @type {Answer} */
    let answer = { message: silence };
    let done = false;
    try {
      const response = await request(path, { method });
      answer = await response.json();
      done = response.ok && !answer.action;
    } catch {
      // answer says so
    }

    const superseded = own !== opened || !dialog.open;
    if (done || (superseded && method === "POST" && !answer.action)) toast(answer.message);
    if (done) onDone();
    if (superseded) return;

    if (done) dialog.close();
    else if (answer.action) ask(answer);
    else error.textContent = answer.message;
    submit.disabled = !action;
    isolateNames(dialog);
  };

  byID("confirm-title").textContent = title;
  byID("confirm-text").textContent = text;
  byID("confirm-field").hidden = input.disabled = value === undefined;
  input.value = value ?? "";
  error.textContent = "";
  submit.textContent = verb;
  submit.disabled = false;
  submit.classList.toggle("danger", button.classList.contains("danger"));
  byID("confirm-form").onsubmit = (event) => {
    event.preventDefault();
    if (!action) return;
    const path = input.disabled ? action : `${action}&instances=${encodeURIComponent(input.value)}`;
    send(path, "POST", "The master did not answer, so the outcome is unknown. Check before you try again.");
  };
  isolateNames(dialog);
  dialog.showModal();
  if (preview) send(preview, "GET", "The master did not answer. Nothing was changed.");
}
