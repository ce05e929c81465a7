// Keeps the dashboard usable offline. Only its static files are cached; API requests always go to the node.

const CACHE = `rumormill ${registration.scope}`;

// Files with a content hash in their name are immutable. Trunk omits the hash's leading zeros.
/** @type {(url: string) => boolean} */
const isFixed = (url) => /-[0-9a-f]{12}[^/]*$/.test(new URL(url).pathname);

// Returns the module that a file belongs to, if that module is cached only after its first use.
/** @type {(url: string) => string | undefined} */
const optionalModule = (url) => url.match(/\/(live|jobs|demo)-[^/]+$/)?.[1];

// Caches the page, the files that it always needs, the module `used` and the current version of each module that is already
// cached. Evicts all other files.
/** @type {(used?: string) => Promise<void>} */
const update = async (used) => {
  const cache = await caches.open(CACHE);
  const page = await fetch("./", { cache: "no-cache" });
  if (!page.ok) throw new Error(`failed to fetch the page: status ${page.status}`);
  const text = await page.clone().text();
  const isNew = text !== (await (await cache.match(registration.scope))?.text());
  const kept = (await cache.keys()).map(({ url }) => url);
  const modules = new Set([undefined, used, ...kept.map(optionalModule)]);
  const names = text.match(/[\w./-]+\.(?:js|wasm|css|svg|webmanifest)\b/g);
  const urls = new Set(names.map((name) => new URL(name, registration.scope).href));
  const files = [...urls].filter((url) => modules.has(optionalModule(url)));
  await cache.addAll(files.filter((url) => !kept.includes(url) || (isNew && !isFixed(url))));
  await cache.put(registration.scope, page);
  const old = kept.filter((url) => url !== registration.scope && !files.includes(url));
  await Promise.all(old.map((url) => cache.delete(url)));
};

// Updates run in sequence, so that they neither fetch a file twice nor evict each other's files.
/** @type {Promise<void>} */
let updating = Promise.resolve();
/** @type {(used?: string) => Promise<void>} */
const keep = (used) => (updating = updating.catch(() => {}).then(() => update(used)));

/** @type {(event: FetchEvent) => Promise<Response>} */
const answer = async ({ request }) => {
  const cache = await caches.open(CACHE);
  const isPage = request.mode === "navigate" && request.url.startsWith(`${registration.scope}index.html`);
  // A node's responses vary by `origin`, which the page sends when it loads its code but this script does not.
  const kept = await cache.match(isPage ? registration.scope : request, {
    ignoreVary: true,
    ignoreSearch: request.mode === "navigate",
  });
  if (!kept) return fetch(request);
  if (isFixed(request.url)) return kept;
  // Prefer the network, and fall back to the cache.
  return fetch(request).catch(() => kept);
};

addEventListener("install", (event) => event.waitUntil(keep().then(() => skipWaiting())));
addEventListener("activate", (event) => event.waitUntil(clients.claim()));
addEventListener("message", (event) => event.waitUntil(keep(event.data).catch(() => {})));
addEventListener("fetch", (event) => {
  const { method, mode, url } = event.request;
  if (method !== "GET" || !url.startsWith(registration.scope)) return;
  event.respondWith(answer(event));
  if (mode === "navigate") event.waitUntil(keep().catch(() => {}));
});
