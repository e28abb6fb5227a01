// Keeps a page up to date. It fetches the same address again and changes only the nodes that
// differ, so focus, scroll position, open details and typed text stay as they are.

/** Longer than the node's own limit for a call. */
const FETCH_LIMIT_MS = 8000;
/** A slow page rests this many times as long as it took, so that it cannot load the cluster. */
const REST_FACTOR = 5;
const REST_MAX_MS = 30_000;

const main = /** @type {HTMLElement} */ (document.getElementById("main"));
const stale = /** @type {HTMLElement} */ (document.getElementById("stale"));
const pause = document.getElementById("pause");

let isPaused = false;
let isFetching = false;
let timer = 0;

/**
 * Returns what a node has in common with its counterpart in a newer page.
 * @param {Node} node
 */
function keyOf(node) {
  if (!(node instanceof Element)) return node.nodeName;
  return `${node.nodeName} ${node.id} ${node.getAttribute("data-key") ?? ""}`;
}

/**
 * @param {Element} old
 * @param {Element} fresh
 */
function mergeAttributes(old, fresh) {
  for (const name of new Set([...old.getAttributeNames(), ...fresh.getAttributeNames()])) {
    const value = fresh.getAttribute(name);
    // The visitor decides which details are open.
    if (name === "open" || value === old.getAttribute(name)) continue;
    if (value === null) old.removeAttribute(name);
    else old.setAttribute(name, value);
  }
}

/**
 * Makes a node of the document equal to a node of a newer page.
 * @param {Node} old
 * @param {Node} fresh
 */
function merge(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  if (old instanceof Element && fresh instanceof Element) {
    mergeAttributes(old, fresh);
    mergeChildren(old, fresh);
  } else if (!isSelected(old)) {
    old.nodeValue = fresh.nodeValue;
  }
}

/** @param {Node} node */
function isSelected(node) {
  const selection = document.getSelection();
  return selection !== null && !selection.isCollapsed && selection.containsNode(node, true);
}

/**
 * @param {Element} old
 * @param {Element} fresh
 */
function mergeChildren(old, fresh) {
  /** @type {Map<string, ChildNode[]>} */
  const unused = new Map();
  for (const child of old.childNodes) {
    const same = unused.get(keyOf(child));
    if (same) same.push(child);
    else unused.set(keyOf(child), [child]);
  }
  const wanted = [...fresh.childNodes].map((child) => {
    const kept = unused.get(keyOf(child))?.shift();
    if (kept) merge(kept, child);
    return kept ?? child;
  });
  for (const child of [...unused.values()].flat()) child.remove();
  let next = old.firstChild;
  for (const child of wanted) {
    if (child === next) next = child.nextSibling;
    else old.insertBefore(child, next);
  }
}

/**
 * Says why the page is not up to date, or nothing if it is.
 * @param {string} reason
 */
function report(reason) {
  const asOf = main.querySelector("#as-of time")?.textContent ?? "";
  const text = reason && `${reason} This page shows the state of ${asOf} UTC.`;
  // A screen reader announces each change.
  if (stale.textContent !== text) stale.textContent = text;
}

/** Returns why the page could not be updated, or the empty text. */
async function update() {
  const response = await fetch(location.href, { signal: AbortSignal.timeout(FETCH_LIMIT_MS) });
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  const fresh = page.getElementById("main");
  if (response.status === 401) return "The session has ended. Reload the page to log in.";
  if (!response.ok || !fresh) {
    const problem = page.querySelector(".problem")?.textContent.trim();
    return problem?.replace(/\.?$/, ".") ?? `The node answers with ${String(response.status)}.`;
  }
  if (isPaused) return "";
  const focused = document.activeElement;
  merge(main, fresh);
  // A row that moves loses the focus.
  if (focused instanceof HTMLElement && focused !== document.activeElement) {
    focused.focus({ preventScroll: true });
  }
  return "";
}

async function refresh() {
  if (isFetching || isPaused || document.hidden || !main.dataset.refreshSeconds) return;
  isFetching = true;
  const began = performance.now();
  const reason = await update().catch(() => "The node does not answer.");
  isFetching = false;
  plan(reason, reason ? 0 : Math.min((performance.now() - began) * REST_FACTOR, REST_MAX_MS));
}

/**
 * Shows the state of the updates, and sets the time of the next.
 * @param {string} reason
 * @param {number} restMs
 */
function plan(reason, restMs) {
  const intervalMs = Number(main.dataset.refreshSeconds ?? 0) * 1000;
  report(isPaused && intervalMs ? "Updates are paused." : reason);
  if (pause) {
    pause.hidden = !intervalMs;
    pause.textContent = isPaused ? "Resume updates" : "Pause updates";
  }
  clearTimeout(timer);
  timer = window.setTimeout(() => void refresh(), Math.max(intervalMs, restMs));
}

pause?.addEventListener("click", () => {
  isPaused = !isPaused;
  plan("", 0);
  void refresh();
});
document.addEventListener("visibilitychange", () => void refresh());

plan("", 0);
