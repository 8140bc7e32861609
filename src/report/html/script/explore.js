// The panels with their filters, selection, keyboard and pointer.

// Milliseconds after panning until panels are drawn in full again.
const RESTS = 150;
// The µs before and after a moment that a link leads to.
const AROUND = 10000;
// The µs that it shows at most of each end of a longer operation.
const OF_OPERATION = 80000;

const explore = (section, run) => {
  const make = (name, properties = {}, parent = null) => {
    const made = Object.assign(document.createElement(name), properties);
    if (parent) parent.append(made);
    return made;
  };
  const box = section.querySelector('.explorer');
  const scene = { run, selected: null, hovered: null, related: [], items: makeItems(run), c: colours() };
  scene.mostCommitted = run.commits.index.reduce((most, index) => Math.max(most, index), 1);
  let waiting = false;
  let rest = 0;
  const redraw = () => {
    if (waiting) return;
    waiting = true;
    requestAnimationFrame(() => { waiting = false; draw(); });
  };
  const axis = makeAxis(run, redraw);
  axis.set(...run.window);
  const firstRange = String([axis.from, axis.to].map(Math.round));
  scene.axis = axis;
  scene.redraw = redraw;

  const bar = make('div', { className: 'tools' }, box);
  const filters = makeFilters(run, bar, () => { refilter(); redraw(); });
  const seen = make('output', { className: 'seen' });
  const count = make('output', { className: 'count' });
  const button = (name, label, act) => {
    const made = make('button', { type: 'button', textContent: name, title: label }, bar);
    made.setAttribute('aria-label', label);
    made.addEventListener('click', act);
  };
  button('−', 'zoom out', () => axis.zoom(2, middle()));
  button('+', 'zoom in', () => axis.zoom(0.5, middle()));
  button('◀', 'earlier', () => axis.pan(-0.5));
  button('▶', 'later', () => axis.pan(0.5));
  button('whole run', 'see the whole run', () => axis.set(0, axis.end));
  button(run.moment === null ? 'the end' : 'the violation', 'see where the run ends or fails', () => axis.set(...run.window));
  const goTo = make('input', { size: 6, placeholder: 'seconds', inputMode: 'decimal' }, make('label', { textContent: 'go to ' }, bar));
  goTo.addEventListener('change', () => {
    const [time, half] = [parseFloat(goTo.value) * 1e6, (axis.to - axis.from) / 2];
    if (!Number.isFinite(time)) return;
    axis.set(time - half, time + half);
    axis.cursor = time;
  });
  bar.append(seen, count);

  // A panel with its name and its legend.
  const panel = (label, draw, hit, legend = '') => {
    if (legend) {
      make('h3', { textContent: label }, box);
      make('p', { className: 'marks', textContent: legend }, box);
    }
    const place = make('div', { className: 'panel', tabIndex: 0 }, box);
    place.setAttribute('role', 'application');
    place.setAttribute('aria-label', label);
    place.setAttribute('aria-describedby', 'explore-keys');
    const made = { place, canvas: makeCanvas(place), draw, slide: makeSlide(draw), hit, seen: { now: true } };
    new IntersectionObserver(([{ isIntersecting }]) => {
      made.seen.now = isIntersecting;
      if (isIntersecting) redraw();
    }).observe(place);
    return made;
  };
  const overview = panel('The whole run, with the visible part marked', makeOverview(), () => null);
  overview.place.classList.add('overview');
  const panels = makePanels(scene, panel);
  const tip = make('div', { className: 'tip', hidden: true }, box);
  const clear = () => { filters.clear(); select(null, false); };
  const hasLines = run.logs.rows > 0 || run.messages?.rows > 0;
  const list = hasLines ? makeLogs(scene, box, { select: (item) => select(item, true), clear, changed: () => save() }) : null;
  // It sticks to the bottom of the window, so it is visible from every panel.
  const details = make('div', { className: 'details', id: 'details' }, box);
  details.setAttribute('role', 'status');

  const refilter = () => {
    scene.filter = filters.read();
    scene.timeline = timelineLanes(run, scene.filter);
    filterRates(scene);
    list?.refilter();
    count.textContent = counted(scene);
  };

  const draw = () => {
    if (box.clientWidth === 0) return;
    axis.width = box.clientWidth;
    axis.gutter = axis.width < 560 ? 70 : 92;
    seen.textContent = `${seconds(axis.from)} – ${seconds(axis.to)} (${span(axis.to - axis.from)})`;
    overview.draw(overview.canvas, scene);
    const panning = performance.now() - axis.panned < RESTS;
    // Panels out of sight are drawn when they are scrolled into view.
    for (const { canvas, draw, slide, seen } of panels) if (seen.now) (panning ? slide : draw)(canvas, scene);
    clearTimeout(rest);
    if (panning) rest = setTimeout(redraw, RESTS);
    else list?.show();
    clearTimeout(saving);
    saving = setTimeout(save, RESTS);
  };

  let [saving, saved] = [0, ''];
  const state = () => {
    const range = [axis.from, axis.to].map(Math.round);
    const [from, to] = String(range) === firstRange ? ['', ''] : range.map(String);
    const item = scene.selected ? `${scene.selected.kind}.${scene.selected.row}` : '';
    return { ...filters.values(), from, to, item, hide: list?.hiddenTopics() ?? '' };
  };
  const save = () => {
    if (JSON.stringify(state()) === saved) return;
    saved = JSON.stringify(state());
    saveView();
  };
  const restore = (view, isNew) => {
    const number = (key) => (/^\d+$/.test(view.get(key)) ? Number(view.get(key)) : null);
    const [at, until, from, to] = ['at', 'until', 'from', 'to'].map(number);
    filters.set(view);
    list?.hideTopics(view.get('hide') ?? '');
    refilter();
    const [kind, row] = (view.get('item') ?? '').split('.');
    let item = scene.items.has(kind, Number(row)) ? { kind, row: Number(row) } : null;
    if (view.has('of') && at !== null) item = list?.find(at, number('of')) ?? stateAt(run, at, number('of'));
    if (at !== null && until !== null) axis.set(at, until);
    else if (at !== null) axis.set(...around(at, item, scene));
    else if (from !== null && to !== null) axis.set(from, to);
    else axis.set(...run.window);
    select(item, false);
    if (at !== null) axis.cursor = at;
    saved = JSON.stringify(state());
    if (isNew && (at !== null || Object.values(state()).some(Boolean))) reveal(item);
  };

  const isLine = (item) => item.kind === 'log' || item.kind === 'message';
  // Scrolls to an item, and moves the focus to its panel.
  const reveal = (item) => {
    draw();
    const place = item && isLine(item) ? list.view : panels[0].place;
    place.focus({ preventScroll: true });
    section.scrollIntoView();
    const bar = item && (isLine(item) ? { top: 0, height: place.offsetHeight } : timelinePlace(item, scene));
    const bottom = bar ? place.getBoundingClientRect().top + bar.top + bar.height : 0;
    // The details cover the bottom of the window.
    scrollBy(0, Math.max(0, bottom + details.offsetHeight + 16 - innerHeight));
  };
  const isFiltered = (item) => {
    if (isLine(item)) return !list.has(item);
    if (item.kind === 'op') return !scene.filter.op(item.row);
    return item.kind === 'span' && !scene.filter.node(run.spans.node[item.row]);
  };

  const select = (item, move) => {
    scene.selected = item;
    scene.related = item ? scene.items.related(item) : [];
    axis.cursor = item ? scene.items.from(item) : null;
    if (item && move) axis.show(scene.items.from(item), scene.items.to(item));
    // The button that had the focus is replaced.
    if (details.contains(document.activeElement)) box.querySelector('.lines')?.focus({ preventScroll: true });
    describe(details, scene, select);
    if (item && isFiltered(item)) details.firstChild.append(' (hidden by a filter)');
    redraw();
  };

  // The lanes that the arrow keys walk through, from the top.
  const lanes = () => scene.timeline.lanes;
  const laneOf = (item, all) => all.findIndex((lane) => laneHas(lane, item, scene));
  const step = (by) => {
    const all = lanes();
    const at = scene.selected ? laneOf(scene.selected, all) : -1;
    if (at < 0) return enter(all);
    const { kind, rows } = all[at];
    const place = rows.indexOf(scene.selected.row) + by;
    if (place >= 0 && place < rows.length) select({ kind, row: rows[place] }, true);
    return undefined;
  };
  // Selects the nearest item of another lane.
  const change = (by) => {
    const all = lanes().filter((lane) => lane.rows.length > 0);
    if (!scene.selected) return enter(all);
    const at = laneOf(scene.selected, all);
    const lane = all[Math.min(all.length - 1, Math.max(0, at + by))];
    return select(nearestIn(lane, scene.items.from(scene.selected), scene), true);
  };
  const enter = (all) => {
    const guilty = all.flatMap((lane) => (lane.byOutcome ? lane.byOutcome[3] : []));
    if (guilty.length > 0) return select({ kind: 'op', row: guilty[guilty.length - 1] }, true);
    const lane = all.find((lane) => lane.rows.length > 0);
    return lane && select(nearestIn(lane, run.moment === null ? axis.from : run.moment, scene), true);
  };

  const middle = () => (scene.selected ? scene.items.from(scene.selected) : undefined);
  const keys = {
    ArrowLeft: (event) => (event.shiftKey ? axis.pan(-0.25) : step(-1)),
    ArrowRight: (event) => (event.shiftKey ? axis.pan(0.25) : step(1)),
    ArrowUp: () => change(-1),
    ArrowDown: () => change(1),
    '+': () => axis.zoom(0.5, middle()),
    '=': () => axis.zoom(0.5, middle()),
    '-': () => axis.zoom(2, middle()),
    0: () => axis.set(0, axis.end),
    Home: () => axis.set(0, axis.to - axis.from),
    End: () => axis.set(axis.end, axis.end),
    v: () => axis.set(...run.window),
    Escape: clear,
  };
  for (const { place } of [overview, ...panels]) {
    place.addEventListener('keydown', (event) => {
      const act = keys[event.key];
      if (!act || event.ctrlKey || event.metaKey || event.altKey) return;
      event.preventDefault();
      act(event);
    });
  }
  for (const each of panels) usePointer(each, scene, { select, redraw, tip });
  brush(overview, scene);

  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => { scene.c = colours(); redraw(); });
  new ResizeObserver(redraw).observe(box);
  return { state, restore, draw };
};

// The time to show around a moment. A message is listed at the time of its sending, so that is included.
const around = (time, item, { items }) => {
  const reach = { message: Infinity, op: OF_OPERATION }[item?.kind];
  if (!reach) return [time - AROUND, time + AROUND];
  return [Math.max(items.from(item), time - reach) - AROUND, Math.min(items.to(item), time + reach) + AROUND];
};

// What stands for a step that has no line: a fact of the verdict, else the node's outage, else its role.
const stateAt = ({ facts, spans }, time, node) => {
  const fact = facts.findIndex((each) => each.time === time && (each.node ?? 0) === node);
  if (fact >= 0) return { kind: 'fact', row: fact };
  const rows = [...spans.from.keys()].filter((row) => spans.node[row] === node && spans.from[row] <= time && time <= spans.to[row]);
  const row = rows.find((each) => spans.kind[each] >= 3 && spans.kind[each] <= 5) ?? rows.at(-1);
  return row === undefined ? null : { kind: 'span', row };
};

// How much passes the filter, in words.
const counted = ({ run, filter, rates }) => {
  const of = (some, all, name) => `${some.toLocaleString('en')} of ${all.toLocaleString('en')} ${name}`;
  if (!filter.any) return '';
  const parts = [of(rates.length, run.operations.rows, 'operations')];
  if (run.messages) parts.push(of(run.messages.from.filter((_, row) => filter.message(row)).length, run.messages.rows, 'messages'));
  return parts.join(', ');
};

// Whether a lane holds this item.
const laneHas = (lane, item, { run }) => {
  if (lane.kind !== item.kind) return false;
  if (item.kind === 'op') return run.operations.lane[lane.rows[0]] === run.operations.lane[item.row];
  if (item.kind === 'span') return spanIn(lane, item.row, run);
  return true;
};

const nearestIn = (lane, time, { items }) => {
  const times = items.times[lane.kind];
  const after = Math.min(lane.rows.length - 1, firstAt(lane.rows, times, time));
  const before = Math.max(0, after - 1);
  const nearer = Math.abs(times[lane.rows[before]] - time) < Math.abs(times[lane.rows[after]] - time);
  return { kind: lane.kind, row: lane.rows[nearer ? before : after] };
};

// Describes the selected item.
const describe = (details, { selected, items, related }, select) => {
  details.replaceChildren();
  const add = (name, text, parent = details) => {
    const made = document.createElement(name);
    made.textContent = text;
    parent.append(made);
    return made;
  };
  if (!selected) {
    add('p', 'Nothing is selected: click on something, or press an arrow key.').className = 'none';
    return;
  }
  add('strong', items.title(selected));
  for (const line of items.lines(selected)) add('p', line);
  if (related.length === 0) return;
  const more = related.length > MOST_RELATED ? `, the first ${MOST_RELATED} of ${related.length}` : ` (${related.length})`;
  add('p', `${items.about(selected)}${more}:`).className = 'about';
  const list = add('ul', '');
  for (const item of related.slice(0, MOST_RELATED)) {
    const button = add('button', `${seconds(items.from(item), 6)}  ${items.title(item)}`, add('li', '', list));
    button.type = 'button';
    button.addEventListener('click', () => select(item, true));
  }
};

// The panels, from the top.
const makePanels = (scene, panel) => {
  const panels = [panel('Timeline of clients, nodes and faults', drawTimeline, timelineHit)];
  if (scene.run.has_latencies) panels.push(panel('Latency and rate of operations', drawRates, rateHit, RATE_LEGEND));
  return panels;
};

const RATE_LEGEND = 'above, the latency: ▪ ok, × failed, △ outcome unknown; lines: median, 95 % (dashed), '
  + '99 % (dotted) of those that are ok · below, the rate of calls';

const makeFilters = (run, bar, changed) => {
  const { operations: ops, messages, texts } = run;
  const field = (name, made) => {
    const label = document.createElement('label');
    label.append(`${name} `, made);
    bar.append(label);
    made.dataset.filter = name;
    made.addEventListener('input', changed);
    return made;
  };
  const select = (name, groups) => {
    const made = document.createElement('select');
    made.append(new Option('all', ''));
    for (const [title, options] of groups) {
      const group = title ? document.createElement('optgroup') : made;
      if (title) group.label = title;
      for (const [text, value] of options) group.append(new Option(text, value));
      if (title && options.length > 0) made.append(group);
    }
    return field(name, made);
  };
  const keys = document.createElement('datalist');
  keys.id = 'keys';
  for (const key of [...new Set(ops.key)].slice(0, 300)) if (key) keys.append(new Option(texts[key]));
  const key = document.createElement('input');
  key.setAttribute('list', 'keys');
  key.placeholder = 'all';
  key.size = 7;
  bar.append(keys);
  field('key', key);
  const lanes = [...new Set(ops.lane)].sort((a, b) => a - b);
  const client = select('client', [['', lanes.map((lane) => [String(lane), String(lane)])]]);
  const nodes = Array.from({ length: run.nodes }, (_, at) => [nodeName(run, at + 1), String(at + 1)]);
  const node = select('node', [['', nodes]]);
  const kind = select('kind', [
    ['operations', [...[...new Set(ops.f)].map((f) => [texts[f], `f${f}`]), ['ok', 'o0'], ['failed', 'o1'],
      ['outcome unknown', 'o2'], ['part of the violation', 'guilty']]],
    ['messages', messages ? [...messages.kinds.map((kind, at) => [kind, `m${at}`]), ['dropped', 'dropped'],
      ['duplicated', 'again'], ['overtaken', 'overtaken']] : []],
  ]);
  const fields = { key, client, node, kind };
  const values = () => Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, field.value]));
  const set = (view) => {
    for (const [name, field] of Object.entries(fields)) {
      field.value = view.get(name) ?? '';
      if (field.selectedIndex === -1) field.value = '';
    }
  };
  const clear = () => {
    set(new Map());
    changed();
  };
  return { clear, values, set, read: () => readFilter(run, fields) };
};

const readFilter = (run, fields) => {
  const { operations: ops, messages, texts } = run;
  const [key, kind] = [fields.key.value, fields.kind.value];
  const [client, node] = [fields.client.value, fields.node.value];
  // A whole key, or a part of several.
  const keys = [...new Set(ops.key)].filter((place) => place && texts[place].includes(key));
  const whole = keys.filter((place) => texts[place] === key);
  const wanted = new Set(whole.length > 0 ? whole : keys);
  const ofOperations = kind === 'guilty' || /^[fo]\d/.test(kind);
  const number = Number(kind.slice(1));
  const kindOfOp = (row) => {
    if (!ofOperations) return true;
    if (kind === 'guilty') return ops.guilty[row] === 1;
    return kind[0] === 'f' ? ops.f[row] === number : ops.outcome[row] === number;
  };
  const kindOfMessage = (row) => {
    if (!kind || ofOperations) return true;
    if (kind[0] === 'm') return messages.kind[row] === number;
    return messages[kind].has(row);
  };
  return {
    any: Boolean(key || client || node || kind),
    op: (row) => (!key || wanted.has(ops.key[row]))
      && (!client || ops.lane[row] === Number(client))
      && (!node || ops.node[row] === Number(node))
      && kindOfOp(row),
    // Node 0 stands for all nodes.
    node: (id) => !node || id === 0 || id === Number(node),
    message: (row) => (!node || messages.from[row] === Number(node) || messages.to[row] === Number(node))
      && kindOfMessage(row),
  };
};

const usePointer = ({ place, canvas, hit }, scene, { select, redraw, tip }) => {
  const { axis, items } = scene;
  const pointers = new Map();
  let moved = 0;
  const at = (event) => {
    const box = canvas.canvas.getBoundingClientRect();
    return [event.clientX - box.left, event.clientY - box.top];
  };
  const hover = (event) => {
    const [x, y] = at(event);
    const item = hit(x, y, scene);
    scene.hovered = item;
    axis.cursor = x > axis.gutter ? axis.time(x) : null;
    tip.hidden = !item;
    if (item) {
      tip.textContent = [items.title(item), ...items.lines(item)].join('\n');
      const box = tip.parentElement.getBoundingClientRect();
      const left = Math.min(event.clientX - box.left + 14, box.width - tip.offsetWidth - 4);
      tip.style.left = `${Math.max(0, left)}px`;
      tip.style.top = `${event.clientY - box.top + 18}px`;
    }
    canvas.canvas.style.cursor = item ? 'pointer' : 'grab';
    redraw();
  };
  place.addEventListener('pointerdown', (event) => {
    pointers.set(event.pointerId, event.clientX);
    moved = 0;
  });
  place.addEventListener('pointermove', (event) => {
    if (!pointers.has(event.pointerId)) {
      hover(event);
      return;
    }
    const before = [...pointers.values()];
    const by = event.clientX - pointers.get(event.pointerId);
    pointers.set(event.pointerId, event.clientX);
    moved += Math.abs(by);
    if (moved < 4) return;
    tip.hidden = true;
    if (!place.hasPointerCapture(event.pointerId)) place.setPointerCapture(event.pointerId);
    const after = [...pointers.values()];
    if (before.length === 2) {
      const apart = (xs) => Math.max(20, Math.abs(xs[0] - xs[1]));
      const left = canvas.canvas.getBoundingClientRect().left;
      axis.zoom(apart(before) / apart(after), axis.time((after[0] + after[1]) / 2 - left));
    } else {
      axis.pan(-by / axis.plot());
    }
  });
  const up = (event) => {
    if (!pointers.delete(event.pointerId) || moved >= 4 || event.type !== 'pointerup') return;
    const item = hit(...at(event), scene);
    select(item, false);
  };
  place.addEventListener('pointerup', up);
  place.addEventListener('pointercancel', up);
  place.addEventListener('pointerleave', () => {
    tip.hidden = true;
    scene.hovered = null;
    axis.cursor = scene.selected ? items.from(scene.selected) : null;
    redraw();
  });
  place.addEventListener('dblclick', (event) => axis.zoom(0.4, axis.time(at(event)[0])));
  place.addEventListener('wheel', (event) => {
    if (event.ctrlKey || event.metaKey) axis.zoom(Math.exp(event.deltaY / 200), axis.time(at(event)[0]));
    else if (Math.abs(event.deltaX) > Math.abs(event.deltaY)) axis.pan(event.deltaX / axis.plot());
    else return;
    event.preventDefault();
  }, { passive: false });
};

const OVERVIEW = 46;

// The unchanging part of the overview: the rate of operations, and the faults.
const drawWhole = (canvas, scene, whole) => {
  const { run, c, axis } = scene;
  const g = canvas.start(axis.width, OVERVIEW);
  drawGround(g, run, whole, c, OVERVIEW);
  const ops = run.operations;
  const columns = Math.floor(axis.plot() / 2);
  const counts = [];
  for (let at = 0; at <= columns; at++) {
    counts.push(lowerBound(ops.call, at / columns * axis.end));
  }
  const most = counts.reduce((most, count, at) => Math.max(most, at ? count - counts[at - 1] : 0), 1);
  g.fillStyle = c.ok;
  for (let at = 0; at < columns; at++) {
    const high = (counts[at + 1] - counts[at]) / most * (OVERVIEW - 10);
    g.fillRect(axis.gutter + at * 2, OVERVIEW - high, 1.6, high);
  }
  upright(g, whole, run.moment, OVERVIEW, c.bad, 2);
  drawLabel(g, axis, c, 'whole run', 0, OVERVIEW);
};

// The whole run, with the visible part marked.
const makeOverview = () => {
  const picture = makeCanvas(document.createElement('div'));
  let made = {};
  return (canvas, scene) => {
    const { c, axis } = scene;
    const whole = placed({ ...axis, from: 0, to: axis.end });
    if (made.width !== axis.width || made.c !== c) {
      drawWhole(picture, scene, { ...whole, ticks: () => [] });
      made = { width: axis.width, c };
    }
    const g = canvas.start(axis.width, OVERVIEW);
    g.drawImage(picture.canvas, 0, 0, axis.width, OVERVIEW);
    drawSeen(g, whole, axis, c);
  };
};

const drawSeen = (g, whole, axis, c) => {
  const [left, right] = [whole.x(axis.from), whole.x(axis.to)];
  g.fillStyle = c.card;
  g.globalAlpha = 0.65;
  g.fillRect(axis.gutter, 0, left - axis.gutter, OVERVIEW);
  g.fillRect(right, 0, axis.gutter + axis.plot() - right, OVERVIEW);
  g.globalAlpha = 1;
  g.strokeStyle = c.focus;
  g.lineWidth = 2;
  g.strokeRect(left, 1, Math.max(3, right - left), OVERVIEW - 2);
};

// Dragging the visible part moves it; dragging elsewhere selects another part.
const brush = ({ place, canvas }, { axis }) => {
  let held = null;
  const time = (event) => {
    const x = event.clientX - canvas.canvas.getBoundingClientRect().left;
    return Math.min(axis.end, Math.max(0, (x - axis.gutter) / axis.plot() * axis.end));
  };
  place.addEventListener('pointerdown', (event) => {
    const from = time(event);
    const inside = from >= axis.from && from <= axis.to && axis.to - axis.from < axis.end;
    held = { from, inside, start: axis.from, length: axis.to - axis.from };
    place.setPointerCapture(event.pointerId);
  });
  place.addEventListener('pointermove', (event) => {
    if (!held) return;
    const to = time(event);
    if (held.inside) axis.set(held.start + to - held.from, held.start + to - held.from + held.length);
    else if (Math.abs(to - held.from) > axis.end * 0.002) axis.set(Math.min(held.from, to), Math.max(held.from, to));
  });
  const release = () => { held = null; };
  place.addEventListener('pointerup', (event) => {
    // A click centres the view on that moment.
    if (held && !held.inside && Math.abs(time(event) - held.from) <= axis.end * 0.002) {
      axis.set(held.from - held.length / 2, held.from + held.length / 2);
    }
    release();
  });
  place.addEventListener('pointercancel', release);
};

const storyData = document.getElementById('story-data');
const unfolded = storyData
  ? decoded(storyData.textContent).then((folds) => useFolds(document.getElementById('story'), folds, saveView))
  : Promise.resolve();

const section = document.getElementById('explore');
Promise.all([decoded(document.getElementById('run-data').textContent), unfolded]).then(([data, folds]) => {
  for (const hidden of section.querySelectorAll('[hidden]')) hidden.hidden = false;
  const explorer = explore(section, readRun(data));
  useView(folds ? [folds, explorer] : [explorer]);
  explorer.draw();
  document.documentElement.dataset.explored = 'yes';
});
