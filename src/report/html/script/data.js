// Reads the run's data, and describes its items: operations, spans of nodes, faults, facts, messages
// and log lines. An item is `{ kind, row }`.

const bytesOf = (base64) => {
  if (Uint8Array.fromBase64) return Uint8Array.fromBase64(base64);
  const raw = atob(base64);
  const bytes = new Uint8Array(raw.length);
  for (let i = 0; i < raw.length; i++) bytes[i] = raw.charCodeAt(i);
  return bytes;
};

const decoded = (base64) => {
  const json = new Blob([bytesOf(base64)]).stream().pipeThrough(new DecompressionStream('gzip'));
  return new Response(json).json();
};

const nodeName = (run, node) => run.names?.[node - 1] ?? `n${node}`;

// A sorted column is stored as differences.
const summed = (differences) => {
  const column = new Float64Array(differences.length);
  let sum = 0;
  for (let row = 0; row < column.length; row++) column[row] = sum += differences[row];
  return column;
};

const operationsOf = (table, run) => {
  const call = summed(table.call);
  const guilty = new Uint8Array(call.length);
  for (const row of table.guilty) guilty[row] = 1;
  return {
    ...table,
    rows: call.length,
    call,
    end: call.map((from, row) => (table.took[row] < 0 ? Math.max(run.end, from) : from + table.took[row])),
    lane: table.process,
    guilty,
  };
};

const spansOf = (table) => {
  const from = summed(table.from);
  return { ...table, rows: from.length, from, to: from.map((time, row) => time + table.took[row]) };
};

const messagesOf = (table, operations) => {
  const sent = summed(table.sent);
  const again = new Map(table.again.map(([row, took]) => [row, sent[row] + took]));
  return {
    ...table,
    rows: sent.length,
    sent,
    // NaN if it never arrived.
    at: sent.map((time, row) => (table.took[row] < 0 ? NaN : time + table.took[row])),
    longest: table.again.reduce((most, [, took]) => Math.max(most, took), table.took.reduce((a, b) => Math.max(a, b), 0)),
    again,
    dropped: new Map(table.dropped),
    overtaken: new Set(table.overtaken),
    unheard: new Set(table.unheard),
    ...carriedOf(summed(table.carriers), table.carried, operations),
  };
};

// Which messages carry which operations, from both sides.
const carriedOf = (carriers, carried, operations) => {
  const start = new Uint32Array(operations + 1);
  for (const operation of carried) start[operation + 1] += 1;
  for (let operation = 0; operation < operations; operation++) start[operation + 1] += start[operation];
  const next = start.slice();
  const messages = new Uint32Array(carriers.length);
  carried.forEach((operation, at) => { messages[next[operation]++] = carriers[at]; });
  return {
    carriersOf: (operation) => [...messages.subarray(start[operation], start[operation + 1])],
    carriedBy: (message) => {
      const found = [];
      for (let at = lowerBound(carriers, message); carriers[at] === message; at++) found.push(carried[at]);
      return found;
    },
  };
};

const readRun = (data) => {
  const operations = operationsOf(data.operations, data);
  return {
    ...data,
    operations,
    spans: spansOf(data.spans),
    commits: { ...data.commits, rows: data.commits.time.length, time: summed(data.commits.time) },
    messages: data.messages && messagesOf(data.messages, operations.rows),
    logs: { ...data.logs, rows: data.logs.time.length, time: summed(data.logs.time) },
  };
};

// The first place of a sorted column with at least this value.
const lowerBound = (column, least) => {
  let [low, high] = [0, column.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (column[middle] < least) low = middle + 1;
    else high = middle;
  }
  return low;
};

// The first place in `rows` whose time is at least (or, with `past`, greater than) this.
const firstAt = (rows, times, time, past = false) => {
  let [low, high] = [0, rows.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    const at = times[rows[middle]];
    if (at < time || (past && at === time)) low = middle + 1;
    else high = middle;
  }
  return low;
};

// The rows of a table that pass a test, by a number from 0 to `groups`.
const grouped = (table, groups, groupOf, passes) => {
  const all = Array.from({ length: groups + 1 }, () => []);
  for (let row = 0; row < table.rows; row++) {
    if (passes(row)) all[groupOf(row)].push(row);
  }
  return all;
};

const OUTCOME_WORDS = ['ok', 'failed, certainly without effect', 'outcome unknown'];
// Related items that are listed.
const MOST_RELATED = 60;

// Whether the result of this operation has shown the violation.
const isWrong = (row, { operations: ops, moment }) => ops.guilty[row] === 1 && ops.end[row] === moment;

const same = (a, b) => Boolean(a && b && a.kind === b.kind && a.row === b.row);

// Where there was no room for a message's text, its kind.
const messageText = (row, { messages, texts }) => texts[messages.text[row]] || `${messages.kinds[messages.kind[row]]} …`;

const makeItems = (run) => {
  const { operations: ops, spans, messages, logs, faults, facts, texts } = run;
  const between = (from, to) => `${seconds(from, 6)} to ${seconds(to, 6)}, ${span(to - from)}`;

  const fate = (row) => {
    const parts = [];
    const why = messages.dropped.get(row);
    if (why === -1) parts.push('lost by the link');
    else if (why !== undefined) parts.push(`dropped by ${faultName(why)}`);
    else if (Number.isNaN(messages.at[row])) parts.push('not delivered before the end');
    else parts.push(`arrived ${seconds(messages.at[row], 6)}, after ${span(messages.at[row] - messages.sent[row])}`);
    if (messages.again.has(row)) parts.push(`and a second time at ${seconds(messages.again.get(row), 6)}`);
    if (messages.overtaken.has(row)) parts.push('overtaken by a later one');
    if (messages.unheard.has(row)) parts.push('the receiver was down');
    return parts.join(', ');
  };
  const faultName = (place) => (faults[place] ? `the fault “${faults[place].what}”` : 'a fault');

  const carriersOf = (row) => (messages ? messages.carriersOf(row) : []);

  // The messages that carry an operation. If none does, as for a read, those of the node that served it.
  const messagesOfOperation = (row) => {
    const carriers = carriersOf(row);
    if (carriers.length > 0) return carriers.map((message) => ({ kind: 'message', row: message }));
    const server = ops.node[row];
    if (!messages || !server) return [];
    const found = [];
    let at = lowerBound(messages.sent, ops.call[row] - messages.longest);
    for (; at < messages.rows && messages.sent[at] <= ops.end[row]; at++) {
      const sends = messages.from[at] === server && messages.sent[at] >= ops.call[row];
      const hears = messages.to[at] === server && messages.at[at] >= ops.call[row]
        && messages.at[at] <= ops.end[row];
      if (sends || hears) found.push({ kind: 'message', row: at });
    }
    return found;
  };

  // The operations that a node was serving.
  const operationsOfNode = (id, time) => {
    const found = [];
    const last = lowerBound(ops.call, time + 1);
    for (let row = Math.max(0, last - 2000); row < last; row++) {
      if (ops.end[row] >= time && ops.node[row] === id) found.push({ kind: 'op', row });
    }
    return found;
  };

  const kinds = {
    op: {
      from: (row) => ops.call[row],
      to: (row) => ops.end[row],
      title: (row) => `${isWrong(row, run) ? '✗ ' : ''}client ${ops.process[row]}: ${texts[ops.text[row]]}`,
      lines: (row) => {
        const end = ops.took[row] < 0 ? `called ${seconds(ops.call[row], 6)}, never completed`
          : between(ops.call[row], ops.end[row]);
        const lines = [`${OUTCOME_WORDS[ops.outcome[row]]}${ops.node[row] ? `, ${nodeName(run, ops.node[row])}` : ''}; ${end}`];
        if (ops.guilty[row]) lines.push('part of the violation');
        return lines;
      },
      related: messagesOfOperation,
      about: (row) => {
        if (carriersOf(row).length > 0) return 'Messages that carry it';
        return ops.node[row] ? `Messages of ${nodeName(run, ops.node[row])} meanwhile` : '';
      },
    },
    span: {
      from: (row) => spans.from[row],
      to: (row) => spans.to[row],
      title: (row) => `${spans.node[row] ? `${nodeName(run, spans.node[row])}: ` : ''}${texts[spans.text[row]]}`,
      lines: (row) => [between(spans.from[row], spans.to[row])],
    },
    fault: {
      from: (row) => faults[row].from,
      to: (row) => (faults[row].to === null ? run.end : faults[row].to),
      title: (row) => faults[row].what,
      lines: (row) => [faults[row].details],
    },
    fact: {
      from: (row) => facts[row].time,
      to: (row) => facts[row].time,
      title: (row) => `✗ ${facts[row].node ? `${nodeName(run, facts[row].node)} ` : ''}${facts[row].text}`,
      lines: (row) => [seconds(facts[row].time, 6)],
    },
    message: {
      from: (row) => messages.sent[row],
      to: (row) => (Number.isNaN(messages.at[row]) ? messages.sent[row] : messages.at[row]),
      title: (row) => `${nodeName(run, messages.from[row])} → ${nodeName(run, messages.to[row])}: ${messageText(row, run)}`,
      lines: (row) => [`sent ${seconds(messages.sent[row], 6)}; ${fate(row)}`],
      related: (row) => {
        const carried = messages.carriedBy(row);
        if (carried.length > 0) return carried.map((own) => ({ kind: 'op', row: own }));
        return operationsOfNode(messages.to[row], messages.at[row])
          .concat(operationsOfNode(messages.from[row], messages.sent[row]));
      },
      about: (row) => (messages.carriedBy(row).length > 0
        ? 'Operations that it carries' : 'Operations at its sender and receiver meanwhile'),
    },
    log: {
      from: (row) => logs.time[row],
      to: (row) => logs.time[row],
      title: (row) => `${nodeName(run, logs.node[row])}: ${texts[logs.text[row]]}`,
      lines: (row) => [`${logs.topics[logs.topic[row]]}, ${seconds(logs.time[row], 6)}`],
    },
  };
  const of = (item) => kinds[item.kind];
  return {
    has: (kind, row) => Object.hasOwn(kinds, kind) && Number.isInteger(row) && row >= 0
      && row < ({ op: ops.rows, span: spans.rows, fault: faults.length, fact: facts.length, message: messages?.rows, log: logs.rows })[kind],
    from: (item) => of(item).from(item.row),
    to: (item) => of(item).to(item.row),
    title: (item) => of(item).title(item.row),
    lines: (item) => of(item).lines(item.row),
    related: (item) => (of(item).related ? of(item).related(item.row) : []),
    about: (item) => (of(item).about ? of(item).about(item.row) : ''),
    times: {
      op: ops.call,
      span: spans.from,
      fault: faults.map(({ from }) => from),
      message: messages && messages.sent,
      log: logs.time,
    },
  };
};
