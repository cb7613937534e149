// Downloads files. A plain link could neither send the session to another master nor report a failure.
import { toast } from "./dom.js";
import { atHome, get, resolve, silence } from "./net.js";

/** From this many bytes on, the browser fetches a file itself if it can, and shows the progress. */
const large = 64 << 20;

/**
 * @param {string} address
 * @param {string} name
 */
function save(address, name) {
  const link = document.createElement("a");
  link.href = address;
  link.download = name;
  link.click();
}

/**
 * Reads a whole body, and aborts stop if it falls silent.
 * @param {ReadableStream<Uint8Array>} body
 * @param {AbortController} stop
 */
async function receive(body, stop) {
  let timer = 0;
  const watch = () => {
    clearTimeout(timer);
    timer = setTimeout(() => stop.abort(), silence);
  };
  const watched = new TransformStream({
    start: watch,
    transform(chunk, out) {
      watch();
      out.enqueue(chunk);
    },
    flush: () => clearTimeout(timer),
  });
  return new Response(body.pipeThrough(watched), { headers: { "Content-Type": "application/octet-stream" } }).blob();
}

/** @param {string} path relative to the console's root */
export async function download(path) {
  const name = new URL(resolve(path)).searchParams.get("file")?.split("/").pop() ?? "";
  const stop = new AbortController();
  toast(`Downloading ${name}…`);
  try {
    const response = await get(path, stop.signal, { Accept: "application/json" });
    if (!response.ok || !response.body) {
      const answer = await response.json().catch(() => ({}));
      return toast(`The download failed. ${answer.message ?? answer.error ?? `The master answered with status ${response.status}.`}`);
    }
    if (atHome() && Number(response.headers.get("Content-Length")) >= large) {
      stop.abort();
      return save(resolve(path), name);
    }

    const address = URL.createObjectURL(await receive(response.body, stop));
    save(address, name);
    setTimeout(() => URL.revokeObjectURL(address), 60_000); // the browser has begun to save it by then
    toast(response.headers.get("Meros-Note") ?? `Downloaded ${name}.`);
  } catch {
    toast(`The download of ${name} broke off, and nothing was saved. Try again.`);
  }
}
