// Opens the folds of the story.

// The rows that one click inserts.
const BATCH = 200;

/**
 * @param {HTMLElement} story
 * @param {string[][]} folds For each row, the HTML of the rows that it hides.
 * @param {() => void} saveView
 */
// biome-ignore lint/correctness/noUnusedVariables: explore.js calls it
const useFolds = (story, folds, saveView) => {
  /** @type {Map<number, HTMLElement>} */
  const opened = new Map();
  /** @type {(box: HTMLElement, rows: string[]) => void} */
  const insert = (box, rows) => {
    box.insertAdjacentHTML('beforeend', rows.slice(0, BATCH).join(''));
    if (rows.length <= BATCH) return;
    const row = Object.assign(document.createElement('div'), { className: 'row fold' });
    const textContent = `${(rows.length - BATCH).toLocaleString('en')} more steps`;
    const more = Object.assign(document.createElement('button'), { type: 'button', className: 'across', textContent });
    more.addEventListener('click', () => {
      row.remove();
      insert(box, rows.slice(BATCH));
    });
    row.append(more);
    box.append(row);
  };
  /** @type {(button: HTMLElement, isOpen: boolean) => void} */
  const set = (button, isOpen) => {
    const fold = Number(button.dataset.fold);
    if (isOpen === opened.has(fold)) return;
    button.setAttribute('aria-expanded', String(isOpen));
    if (!isOpen) {
      opened.get(fold)?.remove();
      opened.delete(fold);
      return;
    }
    const box = Object.assign(document.createElement('div'), { className: 'unfolded' });
    const row = button.closest('.row');
    if (row?.classList.contains('fold')) row.after(box);
    else row?.before(box);
    insert(box, folds[fold]);
    opened.set(fold, box);
  };
  /** @type {NodeListOf<HTMLElement>} */
  const buttons = story.querySelectorAll('button[data-fold]');
  for (const button of buttons) {
    button.addEventListener('click', () => {
      set(button, !opened.has(Number(button.dataset.fold)));
      saveView();
    });
  }
  /** @type {(view: URLSearchParams) => void} */
  const restore = (view) => {
    const open = (view.get('open') ?? '').split('.');
    for (const button of buttons) set(button, open.includes(String(button.dataset.fold)));
  };
  return { state: () => ({ open: [...opened.keys()].join('.') }), restore };
};
