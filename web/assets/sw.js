// Keeps the dashboard usable offline. Only its static files are cached; API requests always go to the node.

const CACHE = `rumormill ${registration.scope}`;

// Files with a content hash in their name are immutable. Trunk omits the hash's leading zeros.
const isFixed = (url) => /-[0-9a-f]{12}/.test(url);

// Caches the page and the files that it references, and evicts all others.
const keep = async () => {
  const cache = await caches.open(CACHE);
  const page = await fetch("./", { cache: "no-cache" });
  if (!page.ok) throw new Error(`failed to fetch the page: status ${page.status}`);
  const text = await page.clone().text();
  if (text === (await (await cache.match(registration.scope))?.text())) return;
  const names = text.match(/[\w./-]+\.(?:js|wasm|css|svg|webmanifest)\b/g);
  const files = new Set(names.map((name) => new URL(name, registration.scope).href));
  const kept = new Set((await cache.keys()).map(({ url }) => url));
  await cache.addAll([...files].filter((url) => !isFixed(url) || !kept.has(url)));
  await cache.put(registration.scope, page);
  const old = [...kept].filter((url) => url !== registration.scope && !files.has(url));
  await Promise.all(old.map((url) => cache.delete(url)));
};

const answer = async ({ request }) => {
  const cache = await caches.open(CACHE);
  // A node's responses vary by `origin`, which the page sends when it loads its code but this script does not.
  const kept = await cache.match(request, { ignoreVary: true, ignoreSearch: request.mode === "navigate" });
  if (!kept) return fetch(request);
  if (isFixed(request.url)) return kept;
  // Prefer the network, and fall back to the cache.
  return fetch(request).catch(() => kept);
};

addEventListener("install", (event) => event.waitUntil(keep().then(() => skipWaiting())));
addEventListener("activate", (event) => event.waitUntil(clients.claim()));
addEventListener("fetch", (event) => {
  const { method, mode, url } = event.request;
  if (method !== "GET" || !url.startsWith(registration.scope)) return;
  event.respondWith(answer(event));
  if (mode === "navigate") event.waitUntil(keep().catch(() => {}));
});
