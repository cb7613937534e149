// Talks to the master that served the page and, if that one dies, to the others.
import { register } from "./streams.js";

/** @param {string} name */
const meta = (name) => document.querySelector(`meta[name="${name}"]`)?.getAttribute("content") ?? "";

const home = new URL(".", location.href);
// Under a prefix the console belongs to a host program, whose other addresses are unknown.
const peers = home.pathname === "/ui/" ? meta("masters").split(" ").filter((p) => p && p !== home.origin) : [];
const bases = [home, ...peers.map((p) => new URL("/ui/", p))];
let current = 0;
let reloading = false;

/** Names the page's session in a request. In an answer, it says that the cookie is another session's. */
const sessionHeader = "Meros-Session";

/** Milliseconds without an answer or a heartbeat after which a master counts as dead. */
export const silence = 12000;

/** Milliseconds between the connections of a stream that may not keep one. */
const turnEvery = 2000;

/** Reports whether the master in use is the one that served the page, and so gets its cookie. */
export const atHome = () => current === 0;

/**
 * Returns the address of a path of the console on the master that is in use.
 * @param {string} path
 */
export const resolve = (path) => new URL(path, bases[current]).href;

/**
 * Sends a request with the session that the page was loaded with, and reloads the page if the browser
 * now has another. If the master does not answer, the next request goes to another one.
 * @param {string} path relative to the console's root
 * @param {RequestInit} [options]
 * @param {number} [used] index of the master to ask
 * @returns {Promise<Response>}
 */
export async function request(path, options = {}, used = current) {
  const headers = new Headers(options.headers);
  if (options.method === "POST") headers.set("Content-Type", "application/json");
  // The cookie is bound to the first master's host.
  if (used !== 0 && meta("session")) headers.set("Authorization", `Bearer ${meta("session")}`);
  if (used === 0 && meta("session-id")) headers.set(sessionHeader, meta("session-id"));
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(), silence);
  const signal = AbortSignal.any(options.signal ? [options.signal, timeout.signal] : [timeout.signal]);
  try {
    const response = await fetch(new URL(path, bases[used]).href, { ...options, headers, signal, credentials: "include" });
    if (!response.headers.has(sessionHeader)) return response;
    if (!reloading) location.reload();
    reloading = true;
    return new Promise(() => {}); // an error would send the caller on to another master
  } catch (error) {
    if (!options.signal?.aborted) leave(used);
    throw error;
  } finally {
    clearTimeout(timer);
  }
}

/** @param {number} failed index of a master */
function leave(failed) {
  if (current === failed) current = (current + 1) % bases.length;
}

/**
 * Reads a path, trying each master once.
 * @param {string} path
 * @param {AbortSignal} [signal]
 * @param {HeadersInit} [headers]
 * @returns {Promise<Response>}
 */
export async function get(path, signal, headers) {
  for (let left = bases.length - 1; ; left--) {
    try {
      return await request(path, { signal, headers });
    } catch (error) {
      if (left === 0 || signal?.aborted) throw error;
    }
  }
}

/**
 * Asks each master in turn to revoke the session. The one that served the page comes first, because
 * its answer deletes the cookie even if no master leads.
 * @returns {Promise<{revoked: boolean, forgotten: boolean, why: string}>} forgotten: the browser no longer has the session
 */
export async function endSession() {
  const result = { revoked: false, forgotten: false, why: "No master answers." };
  for (const master of bases.keys()) {
    try {
      const response = await request("signout", { method: "POST" }, master);
      current = master;
      result.forgotten ||= master === 0;
      if (master === 0) document.querySelector("meta[name=session-id]")?.setAttribute("content", "none");
      result.revoked = response.ok || response.status === 401;
      if (result.revoked) break;
      result.why = (await response.json()).message;
    } catch {
      // why says so
    }
  }
  if (result.forgotten) document.querySelector("meta[name=session]")?.remove();
  return result;
}

/**
 * Follows a stream of server-sent events until signal aborts, and connects again whenever it ends.
 * EventSource would not do: it cannot send a token or move to another master.
 * @template T
 * @param {() => string} path asked before each connection
 * @param {AbortSignal} signal
 * @param {(data: T) => void} onData
 * @param {(status: number) => void} onTrouble gets the HTTP status, or 0 if there was no answer
 */
export async function follow(path, signal, onData, onTrouble) {
  const mayStayOpen = register(signal);
  for (let failures = 0; !signal.aborted; ) {
    const used = current;
    const began = Date.now();
    const stalled = new AbortController();
    let timer = 0;
    let gaveWay = false;
    try {
      const options = { headers: { Accept: "text/event-stream" }, signal: AbortSignal.any([signal, stalled.signal]) };
      const response = await request(path(), options);
      if (!response.ok || !response.body) {
        await response.text();
        if (response.status >= 502) leave(used); // it may be cut off from the leader
        onTrouble(response.status);
      } else {
        const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
        for (let buffer = ""; !gaveWay; ) {
          clearTimeout(timer);
          timer = setTimeout(() => stalled.abort(), silence);
          const { done, value } = await reader.read();
          if (done || signal.aborted) break;
          const events = (buffer + value).split("\n\n");
          buffer = events.pop() ?? "";
          for (const event of events) {
            if (event.startsWith("data: ")) onData(JSON.parse(event.slice(6)));
          }
          gaveWay = events.length > 0 && !mayStayOpen();
        }
        if (gaveWay) await reader.cancel();
      }
    } catch {
      if (stalled.signal.aborted) leave(used);
      if (!signal.aborted) onTrouble(0);
    }
    clearTimeout(timer);
    failures = gaveWay || Date.now() - began > silence ? 0 : failures + 1;
    await new Promise((done) => setTimeout(done, gaveWay ? turnEvery : Math.min(250 * failures, 3000)));
  }
}
