// Shares the browser's connections among its tabs. Over HTTP/1.1 it opens six to a host, and a request
// waits until one is free. So only the oldest streams stay open, and the others connect now and then.

const maxOpen = 4;
/** Milliseconds between a stream's announcements. One that misses five belongs to a closed tab. */
const announceEvery = 1000;

const [navigation] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType("navigation"));
const multiplexed = /^h[23]/.test(navigation?.nextHopProtocol ?? "");

// Locks would be simpler, but a page that came by plain HTTP has none.
const channel = new BroadcastChannel("meros-streams");

/** @type {Set<string>} the IDs of this tab's streams, which sort by age */
const own = new Set();
/** @type {Map<string, number>} when each stream of the other tabs was last announced */
const others = new Map();

function announce() {
  for (const id of own) channel.postMessage({ id, ended: false });
}

channel.onmessage = (/** @type {MessageEvent<{id: string, ended: boolean}>} */ { data }) => {
  const isNew = !others.has(data.id);
  if (data.ended) others.delete(data.id);
  else others.set(data.id, Date.now());
  if (isNew && !data.ended) announce(); // its tab may know of no others yet
};

setInterval(() => {
  announce();
  for (const [id, heard] of others) {
    if (Date.now() - heard > 5 * announceEvery) others.delete(id);
  }
}, announceEvery);

/**
 * Counts a stream until signal aborts.
 * @param {AbortSignal} signal
 * @returns {() => boolean} reports whether the stream may keep its connection
 */
export function register(signal) {
  if (multiplexed || signal.aborted) return () => true;
  const id = `${Date.now()} ${Math.random()}`;
  own.add(id);
  announce();
  signal.addEventListener("abort", () => {
    own.delete(id);
    channel.postMessage({ id, ended: true });
  });
  return () => [...own, ...others.keys()].filter((other) => other < id).length < maxOpen;
}
