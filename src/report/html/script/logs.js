// What the nodes reported and sent in the visible time, indented by node. Only visible lines have elements.

const LINE = 20;
const TOPIC_COLOURS = 8;

// What is missing of the messages and the log lines, in words.
const leftOut = ({ messages, logs }) => {
  const parts = [];
  const add = (count, text) => { if (count > 0) parts.push(`${count.toLocaleString('en')} ${text}`); };
  add(messages?.text.filter((place) => place === 0).length, 'messages are shown without their text');
  add(messages?.left_out, 'more messages are not on this page');
  add(logs.left_out, 'more lines are not on this page');
  return parts.length > 0 ? `Far from the violation, ${parts.join(', and ')}. See the files of the run.` : '';
};

const makeLogs = (scene, box, { select, clear, changed }) => {
  const { run, axis } = scene;
  const { logs, messages } = run;
  const make = (name, className, parent) => {
    const made = document.createElement(name);
    made.className = className;
    parent.append(made);
    return made;
  };
  make('h3', '', box).textContent = `What the nodes reported${messages ? ' and sent' : ''} in this time`;
  if (leftOut(run)) make('p', 'warning', box).textContent = leftOut(run);

  // A line is a row of the logs, or after those a row of the messages.
  const isMessage = (line) => line >= logs.rows;
  const itemOf = (line) => (isMessage(line) ? { kind: 'message', row: line - logs.rows } : { kind: 'log', row: line });
  const lineOf = (item) => ({ log: item.row, message: item.row + logs.rows })[item.kind];
  const nodeOf = (line) => (isMessage(line) ? messages.from[line - logs.rows] : logs.node[line]);
  const topicOf = (line) => (isMessage(line) ? logs.topics.length : logs.topic[line]);
  const times = new Float64Array(logs.rows + (messages?.rows ?? 0));
  times.set(logs.time);
  if (messages) times.set(messages.sent, logs.rows);
  const all = Uint32Array.from(times.keys()).sort((a, b) => times[a] - times[b] || a - b);
  const facts = new Set(run.facts.map(({ time, node }) => `${time} ${node}`));

  const hidden = new Set();
  const topics = make('div', 'topics', box);
  const buttons = [...logs.topics, ...(messages ? ['messages'] : [])].map((topic, at) => {
    const button = make('button', `topic t${at % TOPIC_COLOURS}`, topics);
    button.type = 'button';
    button.textContent = topic;
    button.addEventListener('click', () => {
      if (!hidden.delete(at)) hidden.add(at);
      refilter();
      show();
      changed();
    });
    return button;
  });
  // The topics that are turned off, as the URL has them.
  const hiddenTopics = () => [...hidden].join('.');
  const hideTopics = (list) => {
    hidden.clear();
    for (const at of buttons.keys()) if (list.split('.').includes(String(at))) hidden.add(at);
  };
  const count = make('span', 'seen', topics);
  const view = make('div', 'lines', box);
  view.tabIndex = 0;
  view.setAttribute('role', 'application');
  view.setAttribute('aria-label', 'What the nodes reported, a column for each node. Arrow keys move between lines.');
  const head = make('div', 'line head', view);
  const body = make('div', 'body', view);
  let [rows, first, last] = [[], 0, 0];
  let followed = null;
  view.style.setProperty('--columns', run.nodes);
  make('span', 'at', head).textContent = 'time';
  for (let node = 1; node <= run.nodes; node++) make('span', '', head).textContent = nodeName(run, node);

  const refilter = () => {
    const { filter } = scene;
    const passes = (line) => (isMessage(line) ? filter.message(line - logs.rows) : filter.node(nodeOf(line)));
    rows = all.filter((line) => !hidden.has(topicOf(line)) && passes(line));
    last = -1;
    buttons.forEach((button, at) => button.setAttribute('aria-pressed', String(!hidden.has(at))));
  };

  const describe = (line, cell) => {
    const { row } = itemOf(line);
    if (isMessage(line)) {
      const isLost = Number.isNaN(messages.at[row]) || messages.unheard.has(row);
      make('b', '', cell).textContent = `${isLost ? '✕' : '→'} ${nodeName(run, messages.to[row])} `;
      return messageText(row, run);
    }
    const [topic, text] = [logs.topics[logs.topic[row]], run.texts[logs.text[row]]];
    if (topic !== 'output' && !text.startsWith(topic)) make('b', '', cell).textContent = `${topic} `;
    return text;
  };

  const element = (line, at) => {
    const made = document.createElement('div');
    made.className = 'line';
    made.style.top = `${at * LINE}px`;
    made.classList.toggle('chosen', same(scene.selected, itemOf(line)));
    made.classList.toggle('guilty', facts.has(`${times[line]} ${nodeOf(line)}`));
    make('span', 'at', made).textContent = (times[line] / 1e6).toFixed(6);
    const cell = make('span', `said t${topicOf(line) % TOPIC_COLOURS}`, made);
    cell.style.gridColumn = `${nodeOf(line) + 1} / -1`;
    cell.title = describe(line, cell);
    cell.append(cell.title);
    made.addEventListener('pointerenter', () => { axis.cursor = times[line]; scene.redraw(); });
    made.addEventListener('click', () => select(itemOf(line)));
    return made;
  };

  const fill = () => {
    const from = Math.max(0, Math.floor(view.scrollTop / LINE) - 4);
    const to = Math.min(last - first, from + Math.ceil(view.clientHeight / LINE) + 8);
    const made = [];
    for (let at = from; at < to; at++) made.push(element(rows[first + at], at));
    body.replaceChildren(...made);
  };

  const show = () => {
    const from = firstAt(rows, times, axis.from);
    const to = firstAt(rows, times, axis.to, true);
    const moved = from !== first || to !== last;
    [first, last] = [from, to];
    const { selected } = scene;
    if (moved) {
      body.style.height = `${(last - first) * LINE}px`;
      count.textContent = `${(last - first).toLocaleString('en')} of ${rows.length.toLocaleString('en')} lines`;
    }
    if (moved || !same(selected, followed)) {
      const focus = selected ? scene.items.from(selected) : run.facts[0]?.time ?? run.moment;
      const place = focus === null || focus > axis.to ? 0 : firstAt(rows, times, focus) - first;
      if (selected || moved) view.scrollTop = Math.max(0, Math.min(place, last - first) * LINE - 100);
      followed = selected;
      fill();
    }
  };

  const step = (by) => {
    const { selected } = scene;
    const place = selected ? rows.indexOf(lineOf(selected)) : -1;
    const at = place >= 0 ? place + by : firstAt(rows, times, selected ? scene.items.from(selected) : axis.from);
    if (at >= 0 && at < rows.length) select(itemOf(rows[at]));
  };

  // The first line of a node in the millisecond from this time on.
  const find = (time, node) => {
    for (let at = firstAt(all, times, time); times[all[at]] <= time + 1000; at++) {
      if (nodeOf(all[at]) === node) return itemOf(all[at]);
    }
    return null;
  };

  view.addEventListener('scroll', fill);
  view.addEventListener('pointerleave', () => {
    axis.cursor = scene.selected ? scene.items.from(scene.selected) : null;
    scene.redraw();
  });
  view.addEventListener('keydown', (event) => {
    const by = { ArrowUp: -1, ArrowDown: 1 }[event.key];
    if (by) step(by);
    else if (event.key === 'Escape') clear();
    else return;
    event.preventDefault();
  });
  return { view, refilter, show, find, hiddenTopics, hideTopics, has: (item) => rows.includes(lineOf(item)) };
};
