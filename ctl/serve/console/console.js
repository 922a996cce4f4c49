// The console. It judges nothing: it draws the objects below /v1/, which clusterctl has made.
//
// Names of users and folders come from strangers. So all text goes into text nodes, and the policy
// of the server refuses any other way. Each second the page is built again, and only what differs
// is changed. That keeps the focus and a selection.

const STALE_MS = 5000, TICK_MS = 1000, PAGE_MS = 3000, TYPING_MS = 200, FETCH_MS = 20000;
const SVG_TAGS = ['svg', 'line', 'path', 'text'];
const $ = id => document.getElementById(id);

// ---- elements ----

// h('p.soft', {title: 'x'}, 'text', child, [children]); false and null are left out.
function h(name, ...parts) {
  const [tag, ...classes] = name.split('.').filter(Boolean);
  const element = SVG_TAGS.includes(tag)
    ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
  if (classes.length) element.setAttribute('class', classes.join(' '));
  for (const part of parts.flat(Infinity)) {
    if (part?.constructor === Object) {
      for (const [key, value] of Object.entries(part)) element.setAttribute(key, value);
    } else if (part || part === 0) {
      element.append(part);
    }
  }
  return element;
}

function patch(old, fresh) {
  const wanted = [...fresh.childNodes];
  wanted.forEach((node, i) => {
    const there = old.childNodes[i];
    if (!there) {
      old.append(node);
    } else if (there.nodeName !== node.nodeName || node.nodeType === Node.TEXT_NODE) {
      if (!there.isEqualNode(node)) there.replaceWith(node);
    } else {
      for (const key of there.getAttributeNames()) {
        if (!node.hasAttribute(key)) there.removeAttribute(key);
      }
      for (const {name, value} of node.attributes) {
        if (there.getAttribute(name) !== value) there.setAttribute(name, value);
      }
      patch(there, node);
    }
  });
  while (old.childNodes.length > wanted.length) old.lastChild.remove();
}

// ---- words and numbers: what is not known is "?", and never 0 ----

const known = format => value => value === null || value === undefined ? '?' : format(value);
const count = known(n => Math.round(n).toLocaleString('en'));
const percent = known(ratio => `${Math.floor(ratio * 100)} %`);
const clock = known(time => time.slice(11, 19));
const date = known(time => `${time.slice(0, 10)} ${clock(time)}`);
const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? '' : 's'}`;
const sentence = text => text.charAt(0).toUpperCase() + text.slice(1);
const scaled = (value, units) => {
  const [size, unit] = units.findLast(([size]) => value >= size * (size > 1 ? 2 : 1)) ?? units[0];
  const n = value / size;
  return `${n < 10 && n % 1 ? n.toFixed(1) : Math.round(n)} ${unit}`;
};
const span = known(seconds => seconds === 0 ? '0 s'
  : scaled(seconds, [[0.001, 'ms'], [1, 's'], [60, 'min'], [3600, 'h'], [86400, 'days']]));
const size = known(bytes =>
  scaled(bytes, ['B', 'KiB', 'MiB', 'GiB', 'TiB'].map((unit, i) => [1024 ** i, unit])));
const state = (tone, word) => h(`span.state.${tone}`, word);
const link = (text, page, argument) => h('a', {href: `#/${page}/${encodeURIComponent(argument)}`},
  String(text));

// Marks the commands in an advice. A command ends with its sentence, or where the prose goes on.
function advice(text) {
  const command = /(clusterctl [a-z].*?)(?=[.,;] |\.?$| (?:shows|says|lists|names|has|on) )/;
  return text.split(command).map((part, i) => i % 2 === 0 ? part : [h('code', part),
    navigator.clipboard && h('button', {'data-copy': part, 'aria-label': `Copy ${part}`}, 'Copy')]);
}

// columns: [heading, row => cell, class]
function table(rows, columns, empty = 'There is none.') {
  const cell = (tag, kind, content) => h(`${tag}.${kind ?? ''}`, content);
  return rows.length === 0 ? h('p.soft', empty) : h('div.table', {tabindex: 0}, h('table',
    h('thead', h('tr', columns.map(([heading, , kind]) => cell('th', kind, heading)))),
    h('tbody', rows.map(row => h('tr',
      columns.map(([, of, kind]) => cell('td', kind, of(row))))))));
}

// ---- answers ----

const answers = new Map(); // by path: {body, at}; `at` is on the clock of this page
const ageMs = path => performance.now() - (answers.get(path)?.at ?? -Infinity);
const isAnswer = body => body && !['error', 'pending'].includes(body.kind);
const dataOf = path => isAnswer(answers.get(path)?.body) ? answers.get(path).body.data : null;
const query = (name, key, value) => `${name}?${key}=${encodeURIComponent(value)}`;

async function load(path) {
  try {
    const base = location.origin + location.pathname; // without a password in the address
    const response = await fetch(new URL(`v1/${path}`, base),
      {signal: AbortSignal.timeout(FETCH_MS)});
    const at = performance.now() - Number(response.headers.get('Mailquorum-Age-Ms'));
    const body = await response.json();
    if (response.status !== 429) answers.set(path, {body, at});
  } catch {
    // The old answer stays, and the page turns grey.
  }
}

// Draws an answer, or says why there is none. An answer without a majority is marked.
function card(title, path, draw) {
  const body = answers.get(path)?.body;
  const alone = body?.source?.node && body.source.consistency !== 'quorum';
  const notes = [alone && `as ${body.source.node} knows it`,
    body && ageMs(path) > 15000 && `${span(Math.round(ageMs(path) / 1000))} old`];
  return h('section.card', h('h2', title, h('small', notes.filter(Boolean).join(', '))),
    isAnswer(body) ? draw(body.data, body)
      : h('p.soft', body?.kind === 'error' ? `Not known: ${body.summary}`
        : 'Waiting for the cluster.'));
}

const samples = (name, labels = {}) => (dataOf('metrics')?.metrics[name] ?? []).filter(sample =>
  Object.entries(labels).every(([key, value]) => sample[key] === value));
const value = (name, labels) => samples(name, labels)[0]?.value ?? null;
const sum = (name, labels) => samples(name, labels).reduce(
  (all, sample) => all === null || sample.value === null ? null : all + sample.value, 0);

// ---- the verdict, above each page ----

function verdict(stale) {
  const body = answers.get('status')?.body, data = dataOf('status');
  const tone = data && !stale ? body.severity : 'grey';
  const line = (label, text) => text && h('p', h('b', label), ' ', advice(text));
  const age = span(Math.max(1, Math.round(ageMs('status') / 1000)));
  document.title = `${tone === 'grey' ? '?' : tone.toUpperCase()} · Mailquorum`;
  return h(`div.${tone}`,
    h('span.word', {role: 'status'}, tone === 'grey' ? 'UNKNOWN' : tone.toUpperCase()),
    h('h1', data ? sentence(data.headline)
      : body?.kind === 'error' ? `No node answers: ${body.summary}` : 'Waiting for the cluster'),
    h('small', body && `${age} ago`),
    stale && data && h('p', h('b', 'This is old.'), ` Nothing new has come for ${age}. `,
      advice('Ask in a shell: clusterctl status')),
    data && body.source.consistency !== 'quorum' && h('p', h('b', 'No quorum on this side.'),
      ` You see what ${body.source.node} knows by itself. The other side may be serving.`),
    line('Next:', data?.next), line('Do not:', data?.do_not));
}

// ---- the overview ----

function siteBox(site) {
  const nodes = samples('node_up', {site}), stores = samples('store_up', {site});
  const up = nodes.filter(node => node.value).length, users = sum('users', {site});
  const [tone, word] = stores.some(store => store.value === 0) ? ['red', 'mail down']
    : nodes.length && !up ? [stores.length ? 'red' : 'orange', 'not heard']
    : stores.some(store => store.value === null) ? ['grey', 'mail unknown']
    : up < nodes.length ? ['yellow', 'node down'] : ['ok', 'up'];
  return h(`div.site.${tone}`, h('h3', site, state(tone, word)),
    stores.length > 0 && [h('p', h('b', plural(users, 'user'))),
      h('p.soft', `${count(sum('copy_lag_messages', {site}))} not copied`)],
    h('p.soft', nodes.length && nodes.every(node => node.role === 'witness') ? 'only votes'
      : `${plural(up, 'node')} up${up < nodes.length ? `, ${nodes.length - up} down` : ''}`));
}

// Two sites stand in a row. A line runs between the centres of their boxes, in percent.
function siteLink(sites, i, k) {
  const rows = Math.ceil(sites.length / 2);
  const centre = n => [n === sites.length - 1 && n % 2 === 0 ? 50 : n % 2 ? 81 : 19,
    (Math.floor(n / 2) + 0.5) * 100 / rows];
  const [[x1, y1], [x2, y2]] = [centre(i), centre(k)];
  const siteOf = node => samples('node_up', {node})[0]?.site;
  const between = name => samples(name).filter(({node, peer}) =>
    siteOf(node) !== siteOf(peer) &&
    [node, peer].every(n => [sites[i], sites[k]].includes(siteOf(n))));
  const times = between('link_rtt_seconds').map(link => link.value).filter(time => time !== null);
  const up = between('link_up').some(link => link.value), heard = between('link_up').length > 0;
  const kind = up ? '' : heard ? '.down.red' : '.down.grey';
  const way = Math.abs(x2 - x1) > 50 && y1 !== y2 ? 0.42 : 0.5; // two diagonals cross
  return [h(`line${kind}`, {x1: `${x1}%`, y1: `${y1}%`, x2: `${x2}%`, y2: `${y2}%`}),
    h(`text${kind}`, {x: `${x1 + (x2 - x1) * way}%`, y: `${y1 + (y2 - y1) * way}%`},
      up ? span(times.length ? Math.min(...times) : null) : heard ? 'cut' : '?')];
}

function map() {
  const names = list => list.map(sample => sample.site).filter(Boolean).sort();
  const sites = [...new Set([...names(samples('node_up', {role: 'data'})),
    ...names(samples('store_up')), ...names(samples('node_up'))])];
  const links = sites.flatMap((_, i) => sites.slice(0, i).map((_, k) => siteLink(sites, k, i)));
  const status = dataOf('status');
  return [h('div.map', h('svg', {role: 'img', 'aria-label': 'The links between the sites'}, links),
    sites.map(siteBox)),
  status?.survives &&
    h('p.soft', `Failover: ${status.failover}. The cluster ${status.survives.text}.`)];
}

function eventList(events, kind = '') {
  return h(`ol.events.${kind}`, events.map(event =>
    h(`li.${['ok', 'blue'].includes(event.severity) ? '' : event.severity}`,
      h('time', {datetime: event.time, title: date(event.time)}, clock(event.time)),
      h('p', {title: event.text}, event.kind && h('b', `${event.kind} `), event.text,
        h('small', ` ${event.node}`)))));
}

// Each node tells of its own connections and elections. The turns of the story matter more.
function happened({events}) {
  const turns = events.filter(event =>
    /STATUS|FAILOVER|QUEUE|INCIDENT|DOCTOR|SETTING/.test(event.id));
  const newer = events.filter(event => !['ok', 'blue'].includes(event.severity) &&
    !(event.time <= turns.at(-1)?.time));
  const shown = [...turns, ...newer.slice(-2)].slice(-6).reverse();
  return shown.length ? eventList(shown, 'brief') : h('p.soft', 'Nothing in the last 24 hours.');
}

function curve(points) {
  const numbers = points.filter(point => point !== null);
  const low = Math.min(0, ...numbers), range = Math.max(...numbers) - low || 1;
  const runs = [[]];
  points.forEach((point, i) => point === null ? runs.push([]) : runs.at(-1).push(
    [i * 100 / Math.max(1, points.length - 1), 30 - (point - low) * 28 / range]));
  const path = run => `M${run[0]} L${run.join(' ')}`, drawn = runs.filter(run => run.length);
  return h('svg', {viewBox: '0 0 100 30', preserveAspectRatio: 'none', 'aria-hidden': true},
    h('path.area', {d: drawn.map(run => `${path(run)} V30 H${run[0][0]}Z`).join('')}),
    h('path', {d: drawn.map(path).join('')}));
}

function figures() {
  const history = dataOf('history'), formats = {count, seconds: span, ratio: percent};
  const seconds = history && history.step_seconds * history.figures[0].length;
  return dataOf('metrics') && [h('div.figures', dataOf('metrics').figures.map((figure, i) =>
    h(`section.card.figure.${figure.severity === 'ok' ? '' : figure.severity}`,
      h('h3', figure.title),
      h('p', h('b', formats[figure.unit](figure.value)),
        figure.partial && figure.value !== null && h('small', 'in part')),
      curve(history?.figures[i] ?? [])))),
  history && h('p.soft.caption',
    `The curves show the worst values of the last ${span(seconds)}.`)];
}

function findings(messages) {
  return h('ul.findings', messages.map(message => h('li',
    h('p', state(message.severity, message.id), ' ', message.text),
    message.hint && h('p.soft', 'Next: ', advice(message.hint)))));
}

function steps(all) {
  return all.length > 0 && table(all, [
    ['Phase', step => step.phase],
    ['When', step => step.due ? state('orange', 'due') : `from ${clock(step.from)}`],
    ['Owner', step => step.owner], ['Step', step => step.step, 'text']]);
}

function overview() {
  const incident = dataOf('incident'), messages = answers.get('status')?.body.messages ?? [];
  return [
    h('div.columns', card('Sites', 'metrics', map), card('What happened', 'events', happened)),
    figures(),
    incident?.incident?.state === 'open' && card(
      h('span', link(`Incident ${incident.incident.number}`, 'incidents', incident.incident.number),
        ` has been open for ${span(incident.incident.lasted_seconds)}`), 'incident',
      data => [data.facts.slice(1).map(fact => h('p', `${fact}.`)),
        steps(data.steps.filter(step => step.due))]),
    dataOf('status') && messages.length > 0 &&
      card('All findings', 'status', () => findings(messages))];
}

// ---- the other pages ----

const usersPath = () => $('name').value === '' ? 'users'
  : query('users', 'match', $('name').value.replace(/[[\\]/g, '\\$&').replace(/\*?$/, '*'));

function users(user) {
  if (!user) {
    return card('Users', usersPath(), data => [
      table(data.users, [['User', row => link(row.user, 'users', row.user), 'text'],
        ['Shard', row => row.shard]], 'No user has such a name.'),
      data.users.length === 50 && h('p.soft', 'These are the first 50. Type more of the name.')]);
  }
  return [
    card(user, query('home', 'user', user), (data, body) => [h('p', body.summary),
      data.next && h('p', `The next home is ${data.next}.`),
      data.repair && h('p', `A ${data.repair} is under way.`),
      table(data.stores, [['Store', row => row.store],
        ['Role', row => row.store === data.home ? 'home' : 'copy'],
        ['Mailboxes', row => count(row.mailboxes), 'number'],
        ['Messages', row => count(row.messages), 'number'],
        ['Lacks', row => count(row.messages_missing), 'number'],
        ['Differ', row => count(row.messages_diverged), 'number']],
      'No store has mail of this user.')]),
    card('Mailboxes', query('mailboxes', 'user', user), data => table(data.mailboxes, [
      ['Mailbox', row => row.name, 'text'], ['Messages', row => count(row.messages), 'number'],
      ['Unseen', row => count(row.unseen), 'number'],
      ['Size', row => size(row.size_bytes), 'number']]))];
}

const progress = (done, all) => [h('progress', {value: done, max: all}), percent(done / all)];

function copies() {
  return [
    card('Copies', 'copies', (data, body) => [h('p', `${sentence(body.summary)}.`),
      table(data.stores, [['Store', row => row.store], ['Copies to', row => row.to ?? 'off'],
        ['Copied', row => row.bytes_left === null ? '?'
          : progress(Math.max(0, (row.bytes || 1) - row.bytes_left), row.bytes || 1)],
        ['Messages left', row => count(row.messages_left), 'number'],
        ['Size', row => size(row.bytes_left), 'number'],
        ['Oldest', row => row.messages_left === 0 ? '–' : span(row.behind_seconds), 'number'],
        ['Rate', row => `${size(row.bytes_per_second)}/s`, 'number'],
        ['Time left', row => row.messages_left === 0 ? '–' : span(row.eta_seconds), 'number'],
        ['Last report', row => span(row.age_seconds), 'number'],
        ['Read back', row => span(row.read_back_seconds), 'number']]),
      data.repairs.length > 0 && h('p', `${plural(data.repairs.length, 'user')} in repair: `,
        data.repairs.slice(0, 10).map(({user}) => [link(user, 'users', user), ' '])),
      findings(body.messages)]),
    card('Mail hosts', 'feeds', data => table(data.feeds, [['Host', row => row.host],
      ['Site', row => row.site], ['Store', row => row.store ?? 'only Postfix'],
      ['Feed', row => row.silent ? state('yellow', row.stopped ? 'stopped' : 'silent')
        : state('ok', 'reports')],
      ['Last heard', row => span(row.age_seconds), 'number'],
      ['Users known', row => count(row.users), 'number'],
      ['Mailboxes', row => count(row.mailboxes), 'number'],
      ['Free disk', row => percent(value('disk_free_ratio', {machine: row.host, disk: 'mail'})),
        'number']])),
    card('Automatic failover', 'explain', data => [
      h('p', `The mode is ${data.mode}${data.paused ? ', and paused' : ''}.`),
      data.pairs.map(pair => [h('p', h('b', pair.stores.join(' and ')),
        `: ${pair.stage} since ${date(pair.since)}`),
      h('ul', pair.conditions.filter(each => each.name !== 'fenced' || pair.stage === 'refused')
        .map(each => h('li', each.ok ? state('ok', 'holds') : state('grey', 'blocks'),
          ' ', each.text)))])])];
}

let traced = ''; // each search makes all mail hosts read their files, so it waits for Enter

function trace() {
  return card(`The way of ${traced}`, query('trace', 'id', traced), data => [
    table(data.steps, [['Time', row => date(row.time)], ['Queue of', row => row.store],
      ['Queue ID', row => row.id], ['Step', row => row.step],
      ['Recipient', row => row.recipient, 'text'], ['New ID', row => row.new_id]],
    'No host has seen this message in the last 7 days.'),
    data.hosts_missing.length > 0 &&
      h('p.soft', `Steps may be missing from ${data.hosts_missing.join(' and ')}.`),
    data.more && h('p.soft', 'There are more steps.')]);
}

function queues(host) {
  return [
    traced && trace(),
    card('Queues', 'queues', data => [table(data.queues, [
      ['Host', row => link(row.host, 'queues', row.host)], ['Instance', row => row.instance],
      ['Site', row => row.site], ['Messages', row => count(row.open), 'number'],
      ['Deferred', row => count(row.states.deferred ?? 0), 'number'],
      ['On hold', row => count(row.states.hold ?? 0), 'number'],
      ['Size', row => size(row.bytes), 'number'],
      ['Oldest', row => span(value('queue_oldest_seconds', {host: row.host})), 'number'],
      ['Unprotected', row => count(value('unprotected_messages', {host: row.host})), 'number'],
      ['Counted at', row => date(row.swept)]], 'No feed reports a queue.'),
    dataOf('status') && h('p.soft', `${dataOf('status').accepted_mail.text}.`)]),
    host && card(`The first 100 messages on ${host}`, query('queue', 'host', host), data =>
      table(data.items, [['Queue ID', row => row.id], ['State', row => row.state],
        ['Arrived', row => date(row.arrival)], ['Size', row => size(row.bytes), 'number'],
        ['Sender', row => row.sender || '<>', 'text'],
        ['Recipient', row => row.recipients[0]?.address, 'text'],
        ['Last reply', row => row.recipients[0]?.reply, 'text']], 'This queue is empty.'))];
}

function nodes() {
  return [
    card('Nodes', 'members', data => table(data.members, [['Node', row => row.name],
      ['Site', row => row.site], ['Role', row => row.role],
      ['State', row => row.up ? state(row.state === 'ok' ? 'ok' : 'yellow', row.state)
        : state('red', 'not heard')],
      ['Leads', row => row.leads?.join(' ') ?? '?'], ['Release', row => row.version ?? '?'],
      ['Free disk', row => size(row.disk_free_bytes), 'number'],
      ['Sync', row => span(row.fsync_seconds), 'number'],
      ['Certificate until', row => row.certificate_expires?.slice(0, 10) ?? '?']])),
    card('Shards', 'shards', data => table(data.shards, [['Shard', row => row.name],
      ['Leader', row => row.leader ?? '?'], ['Prefers', row => row.preference[0]],
      ['Durability', row => row.durability ?? '?'],
      ['Voters up', row => `${row.voters_up} of ${row.voters}`, 'number'],
      ['Commit time', row => span(value('commit_seconds', {shard: row.name})), 'number'],
      ['Lag of the replicas', row => row.replicas.map(
        replica => `${replica.node} ${span(replica.lag_seconds)}`).join(' · ')]])),
    card('Operations', 'operations', data => table(data.operations.filter(row => row.running), [
      ['Node', row => row.node], ['Operation', row => `${row.kind} of ${row.object}`],
      ['Progress', row => row.total ? progress(row.done, row.total) : row.step],
      ['Time left', row => row.stalled ? state('yellow', 'stalled') : span(row.eta_seconds)],
      ['Waits for', row => row.waits_for, 'text']],
    'No snapshot, checkpoint or verification runs.')),
    card('Events', 'events', data => eventList(data.events.slice(-100).reverse()))];
}

// The newest incident comes from memory, and stays up to date.
const incidentPath = number => !number || Number(number) === dataOf('incident')?.incident?.number
  ? 'incident' : query('incident', 'number', number);
const RESULTS = {ok: 'ok', failed: 'yellow', unknown: 'grey'};

function incidents(number) {
  const path = incidentPath(number), shown = dataOf(path)?.incident;
  return [
    shown !== null && card(`Incident ${shown?.number ?? ''}`, path, (data, body) => [
      h('p', h('b', `${sentence(body.summary)}.`)), data.facts.map(fact => h('p', `${fact}.`)),
      shown.state === 'over' && h('p', 'Next: ',
        advice(`clusterctl incident close ${shown.number} --name NAME`)),
      steps(data.steps),
      data.checks && table(data.checks, [['Check', row => row.check],
        ['Result', row => state(RESULTS[row.result], row.result)],
        ['Value', row => row.value, 'text']]),
      eventList(data.timeline)]),
    card('All incidents', 'incidents', data => table(data.incidents, [
      ['Number', row => link(`Incident ${row.number}`, 'incidents', row.number)],
      ['State', row => row.state === 'open' ? state(row.severity, 'open') : row.state],
      ['Began', row => date(row.began)], ['Lasted', row => span(row.lasted_seconds), 'number'],
      ['Users without mail', row => count(row.users), 'number'],
      ['Served after', row => row.users ? span(row.served_after_seconds) : '–', 'number'],
      ['Cause', row => row.cause, 'text']], 'There has been no incident.'))];
}

function checks() {
  const rank = row => row.accepted ? 2 : {failed: 0, unknown: 1, ok: 3}[row.result];
  return card('Checks', 'doctor', (data, body) => [
    h('p', `${sentence(body.summary)}. `, advice('To check now: clusterctl doctor')),
    table([...data.checks].sort((a, b) => rank(a) - rank(b)), [
      ['Result', row => row.accepted ? state('blue', 'accepted')
        : state(RESULTS[row.result], row.result)],
      ['Check', row => row.check], ['Group', row => h('span.soft', row.group)],
      ['Value', row => [h('p', row.value), rank(row) === 0 && h('p.soft', advice(row.cure))],
        'text'],
      ['Limit', row => h('span.soft', row.limit), 'text']])]);
}

// Each page names what it needs. A path with "?" asks the cluster, so it needs only one answer.
const pages = {
  overview: [overview, () => ['events', 'history', 'incident']],
  users: [users, user => user ? [query('home', 'user', user), query('mailboxes', 'user', user)]
    : [usersPath()]],
  copies: [copies, () => ['copies', 'feeds', 'explain']],
  queues: [queues, host => ['queues', ...host ? [query('queue', 'host', host)] : [],
    ...traced ? [query('trace', 'id', traced)] : []]],
  nodes: [nodes, () => ['members', 'shards', 'operations', 'events']],
  incidents: [incidents, number => ['incident', 'incidents', incidentPath(number)]],
  checks: [checks, () => ['doctor']],
};

// ---- the loop ----

function route() {
  const [, name, argument = ''] = location.hash.split('/');
  try {
    return Object.hasOwn(pages, name) ? [name, decodeURIComponent(argument)] : ['overview', ''];
  } catch {
    return [name, ''];
  }
}

function draw() {
  const [name, argument] = route(), stale = ageMs('status') > STALE_MS;
  document.body.classList.toggle('stale', stale);
  $('cluster').textContent = answers.get('status')?.body.cluster?.name ?? '';
  $('search').hidden = name !== 'users';
  $('trace').hidden = name !== 'queues';
  for (const tab of document.querySelectorAll('nav a')) {
    tab.ariaCurrent = tab.hash === `#/${name}` ? 'page' : null;
  }
  patch($('verdict'), h('div', verdict(stale)));
  patch($('page'), h('div', pages[name][0](argument)));
}

async function loadPage(searches) {
  const [name, argument] = route();
  for (const path of new Set(pages[name][1](argument))) {
    if (searches || !path.includes('?') || !answers.has(path)) {
      await load(path);
      draw();
    }
  }
}

function open() {
  const [name, argument] = route(), needed = pages[name][1](argument);
  [...answers.keys()].filter(path => path.includes('?') && !needed.includes(path))
    .forEach(path => answers.delete(path));
  draw();
  return loadPage(true);
}

async function repeat(work, pauseMs) {
  try {
    await work();
  } finally {
    setTimeout(repeat, pauseMs, work, pauseMs);
  }
}

let typing;
$('search').addEventListener('submit', event => event.preventDefault());
$('trace').addEventListener('submit', event => {
  event.preventDefault();
  traced = $('message').value.trim();
  open();
});
$('name').addEventListener('input', () => {
  clearTimeout(typing);
  typing = setTimeout(() => route()[1] ? location.assign('#/users') : open(), TYPING_MS);
});
addEventListener('hashchange', open);
addEventListener('click', async ({target}) => {
  if (target.dataset?.copy) {
    await navigator.clipboard.writeText(target.dataset.copy);
    target.textContent = 'Copied';
  }
});

// One request follows the other, so an open console needs one connection.
let loadedAt = 0;
repeat(async () => {
  await load('status');
  await load('metrics');
  draw();
  if (performance.now() - loadedAt > PAGE_MS || loadedAt === 0) {
    await loadPage(loadedAt === 0);
    loadedAt = performance.now();
  }
}, TICK_MS);
setInterval(draw, TICK_MS);
