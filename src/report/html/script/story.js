// Opens the folds of the story.

// The rows that one click inserts.
const BATCH = 200;

const useFolds = (story, folds) => {
  const opened = new Map();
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
  const set = (button, isOpen) => {
    const { fold } = button.dataset;
    if (isOpen === opened.has(fold)) return;
    button.setAttribute('aria-expanded', String(isOpen));
    if (!isOpen) {
      opened.get(fold).remove();
      opened.delete(fold);
      return;
    }
    const box = Object.assign(document.createElement('div'), { className: 'unfolded' });
    const row = button.closest('.row');
    if (row.classList.contains('fold')) row.after(box);
    else row.before(box);
    insert(box, folds[fold]);
    opened.set(fold, box);
  };
  const buttons = story.querySelectorAll('button[data-fold]');
  for (const button of buttons) {
    button.addEventListener('click', () => {
      set(button, !opened.has(button.dataset.fold));
      writeView({ open: [...opened.keys()].join('.') });
    });
  }
  const restore = () => {
    const open = (readView().get('open') ?? '').split('.');
    for (const button of buttons) set(button, open.includes(button.dataset.fold));
  };
  // A link to a section of the page closes nothing.
  addEventListener('hashchange', () => { if (location.hash.includes('=')) restore(); });
  restore();
};

const storyData = document.getElementById('story-data');
const unfolded = storyData
  ? decoded(storyData.textContent).then((folds) => useFolds(document.getElementById('story'), folds))
  : Promise.resolve();
