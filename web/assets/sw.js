// Keeps the page usable without a network. Only the page's own files are touched: what a node answers always comes from
// the node.

const CACHE = `rumormill ${registration.scope}`;

// A name with a hash in it never gets another content. Trunk leaves out its leading zeros.
const isFixed = (url) => /-[0-9a-f]{12}/.test(url);

// Keeps the page and every file that it names, and drops what it names no more.
const keep = async () => {
  const cache = await caches.open(CACHE);
  const page = await fetch("./", { cache: "no-cache" });
  if (!page.ok) throw new Error(`the page answers ${page.status}`);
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
  // A node's answers vary by `origin`, which the page sends for its program and this script does not.
  const kept = await cache.match(request, { ignoreVary: true, ignoreSearch: request.mode === "navigate" });
  if (!kept) return fetch(request);
  if (isFixed(request.url)) return kept;
  // A server that has something newer is believed; one that cannot be reached is not needed.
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
