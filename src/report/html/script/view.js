// The part of the URL after `#` holds the view, such as `#from=1200&to=3400&node=2&open=3.5`. Times are in µs.

const readView = () => new URLSearchParams(location.hash.includes('=') ? location.hash.slice(1) : '');

/**
 * An empty value removes its key. This adds no entry to the browser's history.
 * @param {Record<string, string>} changes
 */
// biome-ignore lint/correctness/noUnusedVariables: explore.js calls it
const writeView = (changes) => {
  const view = readView();
  for (const [key, value] of Object.entries(changes)) {
    if (value === '') view.delete(key);
    else view.set(key, value);
  }
  if (String(view) !== String(readView())) history.replaceState(null, '', `#${view}`);
};

// A link to a moment keeps the open folds.
document.addEventListener('click', (event) => {
  const link = event.target instanceof Element && event.target.closest('#story a[href^="#"]');
  const open = readView().get('open');
  if (!(link instanceof HTMLAnchorElement)) return;
  link.hash = `${link.hash.replace(/&open=.*/, '')}${open ? `&open=${open}` : ''}`;
});
