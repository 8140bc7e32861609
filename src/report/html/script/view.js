// The part of the URL after `#` holds the view, such as `#from=1200&to=3400&node=2&open=3.5`. Times are in µs.
//
// The key `go` has the id of an element that a link has led to. A link of the story has `at`, and only adds to the
// present view. After either kind of link, the URL is replaced with the whole view.

/**
 * A part of the page whose state the URL holds.
 * @typedef {object} Part
 * @property {() => Record<string, string>} state A value is empty if it is the default.
 * @property {(view: URLSearchParams, isNew: boolean) => void} restore
 *   `isNew` is false after Back and Reload, when the browser restores the scroll position.
 */

/** @type {Part[]} */
const parts = [];

const currentView = () => new URLSearchParams(parts.flatMap((part) => Object.entries(part.state())).filter(([, value]) => value));

/**
 * Writes the view into the URL. This adds no entry to the browser's history, and marks the present one as visited.
 * @param {string} [go]
 */
const saveView = (go) => {
  const view = currentView();
  if (go) view.set('go', go);
  history.replaceState('visited', '', view.size > 0 ? `#${view}` : location.href.replace(/#.*/, ''));
};

const followUrl = () => {
  const isNew = history.state === null;
  const hash = location.hash.slice(1);
  if (isNew && !hash.includes('=')) {
    saveView(hash);
    return;
  }
  const link = new URLSearchParams(hash);
  const view = link.has('at') ? currentView() : link;
  if (link.has('at')) {
    view.delete('item');
    for (const [key, value] of link) view.set(key, value);
  }
  const go = view.get('go') ?? '';
  for (const part of parts) part.restore(view, isNew);
  // Only a navigation makes the browser scroll to an element and highlight it.
  if (isNew && go) location.replace(`#${encodeURIComponent(go)}`);
  else saveView(go);
};

/** @param {Part[]} all */
// biome-ignore lint/correctness/noUnusedVariables: explore.js calls it
const useView = (all) => {
  parts.push(...all);
  for (const part of parts) part.restore(new URLSearchParams(), false);
  /** @type {{ link: HTMLElement, url: string } | null} */
  let left = null;
  document.addEventListener('click', ({ target }) => {
    const link = target instanceof Element && target.closest('a[href^="#"]');
    if (!link) return;
    // The last change may not be in the URL yet, and Back must find it.
    saveView();
    left = link instanceof HTMLElement ? { link, url: location.href } : null;
  });
  addEventListener('hashchange', followUrl);
  // After the same link was followed twice, Back changes no hash.
  addEventListener('popstate', () => {
    if (history.state !== null && left?.url === location.href) left.link.focus({ preventScroll: true });
  });
  followUrl();
};
