'use strict';

// Adapts the commands of a folder that was moved, and removes the links of a page that has left its folder.
const relocate = ({ folder, home }) => {
  const path = decodeURIComponent(location.pathname).replace(/\/[^/]*$/, '');
  const isFile = location.protocol === 'file:';
  // `chaos serve` names the folder in this header.
  const served = performance.getEntriesByType('navigation')[0]?.serverTiming?.find(({ name }) => name === 'folder');
  const actual = isFile ? path : served && decodeURIComponent(served.description);
  if (home && !path.endsWith(`/${home}`)) {
    const links = [...document.querySelectorAll(isFile ? 'a:not([href^="#"])' : 'a[href^="../"]')];
    const texts = links.map((link) => {
      const text = document.createElement('span');
      text.hidden = link.closest('nav') !== null;
      text.append(...link.cloneNode(true).childNodes);
      link.replaceWith(text);
      return text;
    });
    // A page cannot look at its neighbours, so only the reader knows whether the whole folder has a new name.
    const notice = document.getElementById('alone');
    if (isFile && notice) {
      notice.hidden = false;
      notice.querySelector('button').addEventListener('click', () => {
        notice.hidden = true;
        texts.forEach((text, at) => text.replaceWith(links[at]));
        relocate({ folder });
      });
    }
    if (isFile) return;
  }
  if (!actual || `/${actual}`.endsWith(`/${folder.replace(/^\.\//, '')}`)) return;
  const quoted = (word) => (/^[\w./,+=-]*$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);
  const escaped = folder.replace(/[^\w]/g, '\\$&');
  const argument = new RegExp(`(?<= )(?:'${escaped}([^']*)'|${escaped}(\\S*))`);
  for (const command of document.querySelectorAll('pre.command code')) {
    command.textContent = command.textContent.replace(argument, (_, one, other) => quoted(actual + (one ?? other)));
  }
  for (const name of document.querySelectorAll('.caveat code')) {
    if (name.textContent.startsWith(`${folder}/`)) name.textContent = actual + name.textContent.slice(folder.length);
  }
};
if (document.getElementById('place')) relocate(document.getElementById('place').dataset);

for (const box of document.querySelectorAll('pre.command')) {
  const button = document.createElement('button');
  button.type = 'button';
  button.textContent = 'copy';
  button.addEventListener('click', async () => {
    const text = box.querySelector('code').textContent;
    try {
      await navigator.clipboard.writeText(text);
    } catch {
      const range = document.createRange();
      range.selectNodeContents(box.querySelector('code'));
      getSelection().removeAllRanges();
      getSelection().addRange(range);
      document.execCommand('copy');
    }
    button.textContent = 'copied';
    setTimeout(() => { button.textContent = 'copy'; }, 1500);
  });
  box.append(button);
}

// A keyboard scrolls only what can have the focus.
const scrolling = new ResizeObserver((boxes) => {
  for (const { target } of boxes) {
    const scrolls = target.scrollWidth > target.clientWidth || target.scrollHeight > target.clientHeight;
    if (scrolls) target.tabIndex = 0;
    else target.removeAttribute('tabindex');
  }
});
for (const box of document.querySelectorAll('.wide, pre.log')) {
  box.setAttribute('role', 'group');
  box.setAttribute('aria-label', box.closest('section').querySelector('h2').textContent);
  scrolling.observe(box);
}

// The page of a running campaign reloads itself, but not while someone selects text or uses a field.
const reload = () => {
  const isUsed = document.activeElement.matches('input, select') || !getSelection().isCollapsed;
  document.getElementById('paused').hidden = !isUsed;
  if (isUsed || document.hidden) setTimeout(reload, 500);
  else location.reload();
};
if ('running' in document.documentElement.dataset) setTimeout(reload, 2000);

// A figure that does not fit is scrolled until the violation is visible.
for (const plot of document.querySelectorAll('.plot')) {
  const svg = plot.querySelector('svg');
  const mark = plot.querySelector('.guilty');
  if (!mark || svg.clientWidth <= plot.clientWidth) continue;
  const [place, seen] = [mark.getBoundingClientRect(), plot.getBoundingClientRect()];
  plot.scrollLeft += Math.min(place.left - seen.left, place.right - seen.right + 8);
}
