'use strict';
// The table of runs sorts and filters; without this it is read as it stands.
{
  const table = document.getElementById('all');
  const body = table.tBodies[0];
  const rows = [...body.rows];
  const heads = [...table.tHead.rows[0].cells];
  const key = (row, column) => row.cells[column].dataset.by ?? row.cells[column].textContent;

  // The URL keeps the order and the filters while the page reloads.
  const view = new URLSearchParams(location.hash.includes('=') ? location.hash.slice(1) : '');
  const remember = (changes) => {
    for (const [key, value] of Object.entries(changes)) view.set(key, value);
    history.replaceState(null, '', `#${view}`);
  };

  const sort = (column, way) => {
    const numbers = rows.length > 0 && rows[0].cells[column].dataset.by !== undefined;
    const compare = numbers
      ? (a, b) => Number(key(a, column)) - Number(key(b, column))
      : (a, b) => key(a, column).localeCompare(key(b, column));
    rows.sort((a, b) => (way === 'ascending' ? compare(a, b) : compare(b, a)));
    body.append(...rows);
    for (const head of heads) head.removeAttribute('aria-sort');
    heads[column].setAttribute('aria-sort', way);
  };

  heads.forEach((head, column) => {
    const button = document.createElement('button');
    button.type = 'button';
    button.textContent = head.textContent;
    button.addEventListener('click', () => {
      const up = head.getAttribute('aria-sort') === 'ascending';
      const way = up ? 'descending' : 'ascending';
      sort(column, way);
      remember({ sort: column, way });
    });
    head.replaceChildren(button);
  });

  const tools = document.createElement('p');
  tools.className = 'tools';
  const labelled = (words, control) => {
    const label = document.createElement('label');
    label.append(`${words} `, control);
    tools.append(label);
    return control;
  };
  const verdict = labelled('verdict', document.createElement('select'));
  const known = new Set(rows.map((row) => row.cells[1].textContent));
  for (const name of ['all', 'violated', 'unknown', 'as expected', 'valid']) {
    if (name !== 'all' && !known.has(name)) continue;
    const option = document.createElement('option');
    option.textContent = name;
    verdict.append(option);
  }
  const search = labelled('with the words', document.createElement('input'));
  search.type = 'search';
  const shown = document.createElement('span');
  shown.setAttribute('role', 'status');
  tools.append(shown);

  const filter = () => {
    const words = search.value.toLowerCase();
    let seen = 0;
    for (const row of rows) {
      const fits = verdict.value === 'all' || row.cells[1].textContent === verdict.value;
      row.hidden = !(fits && row.textContent.toLowerCase().includes(words));
      if (!row.hidden) seen += 1;
    }
    const hint = words && 'partial' in table.dataset ? '; the other runs are only in runs.jsonl' : '';
    shown.textContent = `${seen} of ${rows.length} shown${hint}`;
  };
  const changed = () => {
    filter();
    remember({ verdict: verdict.value, words: search.value });
  };
  verdict.addEventListener('change', changed);
  search.addEventListener('input', changed);
  if (known.has(view.get('verdict'))) verdict.value = view.get('verdict');
  search.value = view.get('words') ?? '';
  if (/^\d$/.test(view.get('sort')) && view.get('sort') < heads.length) {
    sort(Number(view.get('sort')), view.get('way') === 'descending' ? 'descending' : 'ascending');
  }
  filter();
  table.parentElement.before(tools);
}
