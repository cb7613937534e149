// Asks for confirmation of an action and sends it.
import { byID, toast } from "./dom.js";
import { request } from "./net.js";

/**
 * Opens the dialog that a button with data-action describes.
 * @param {HTMLElement} button
 * @param {() => void} onDone called after the action has succeeded
 */
export function confirmAction(button, onDone) {
  // Copied now: a live update may change the button while the dialog is open.
  const { action = "", title = "", text = "", value, verb = "" } = button.dataset;
  const dialog = /** @type {HTMLDialogElement} */ (byID("confirm"));
  const input = /** @type {HTMLInputElement} */ (byID("confirm-value"));
  const submit = /** @type {HTMLButtonElement} */ (byID("confirm-submit"));
  const error = byID("confirm-error");
  byID("confirm-title").textContent = title;
  byID("confirm-text").textContent = text;
  byID("confirm-field").hidden = input.disabled = value === undefined;
  input.value = value ?? "";
  error.textContent = "";
  submit.textContent = verb;
  submit.classList.toggle("danger", button.classList.contains("danger"));
  byID("confirm-form").onsubmit = async (event) => {
    event.preventDefault();
    submit.disabled = true;
    try {
      const path = input.disabled ? action : `${action}&instances=${encodeURIComponent(input.value)}`;
      const response = await request(path, { method: "POST" });
      /** @type {{message: string}} */
      const { message } = await response.json();
      if (response.ok) {
        dialog.close();
        toast(message);
        onDone();
      } else {
        error.textContent = message;
      }
    } catch {
      error.textContent = "The master did not answer, so the outcome is unknown. Check before you try again.";
    }
    submit.disabled = false;
  };
  dialog.showModal();
}
