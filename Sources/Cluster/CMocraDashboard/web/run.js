// A run's page, at #runs/ID: its record, rate, warnings, changes, failures, latest items and a URL lookup.

import { get, isKeyRejected } from './api.js';
import { Chart } from './chart.js';
import { byId, renderList, renderTable, setBanner, setColumns, setText, wide } from './dom.js';
import { refreshDomains } from './domains.js';
import { formatCompact, formatDateTime, formatDuration, formatNumber } from './format.js';
import { refreshSteering } from './steering.js';

/**
 * The response fields that the dashboard uses. GET /openapi.json has the full schemas.
 * @typedef {import('./dom.js').Cell} Cell
 * @typedef {Record<string, number>} Counts
 * @typedef {Counts & {freshness?: Counts}} Changes
 * @typedef {{code: string, subject: string, severity: string, count: number, example: string,
 *   cause: string, remedy: string, is_note?: boolean}} Warning
 * @typedef {{at: string, url: string, end: string, attempt: number, status?: number, error: string,
 *   message?: string}} Fetch
 * @typedef {{id: string, modules: string[], name?: string, account: string, platform: string, state: string,
 *   created_at: string, ended_at?: string, paused?: string, reason?: string, waits_for?: string,
 *   forecast?: string, node?: string, dead_letters: number, is_stopped?: boolean,
 *   figures: {duration_ms: number, pages: number, items: number, retries: number, bytes: number,
 *     errors: Counts, skipped: Counts, ledger: Counts, notices: string[], warnings?: Warning[],
 *     status_classes: Counts, changes?: Changes, backlog?: Counts}}} Run
 */

const ITEMS_MAX = 10;
const FAILURES_MAX = 20;
/** The node searches the run's whole log for its failures. */
const FAILURES_INTERVAL_MS = 30000;
/** An hour of refreshes. */
const SAMPLES_MAX = 720;
const COLUMNS_MAX = 8;
const VALUE_CHARACTERS_MAX = 300;
/** @type {Record<string, string>} */
const STATE_COLORS = { completed: 'good', limited: 'warn', suspended: 'warn', failed: 'bad' };
const CHANGES = {
  new: 'New', changed: 'Changed', removed: 'Removed', unchanged: 'Unchanged',
  not_modified: 'Pages not modified', overdue: 'Pages overdue',
};
const FRESHNESS = {
  refreshed: 'Pages refreshed', new: 'New pages', carried: 'URLs carried over', pages: 'Pages in the index',
};

/** @type {(labels: Record<string, string>, counts?: Counts) => Record<string, string>} */
const labeled = (labels, counts = {}) =>
  Object.fromEntries(Object.entries(labels).map(([name, label]) => [label, formatNumber(counts[name] || 0)]));

/** @type {(freshness: Counts) => string} */
export const staleShare = ({ stale, pages }) => `${(100 * stale / Math.max(1, pages)).toFixed(1)}%`;

/** The run's figures when its failures were last listed. */
const listed = { id: '', state: '', pages: 0, atMs: 0 };

const chart = new Chart('run-chart', {
  unit: 'per second',
  series: [
    { field: 'pages', label: 'Pages', color: 'accent' }, { field: 'items', label: 'Items', color: 'good' },
  ],
});
/**
 * The figures at the chart's last sample.
 * @type {Run['figures'] | undefined}
 */
let charted;

/** The run that the address names; empty for the overview. */
const selectedRun = () => (/^#runs\/([0-9a-f-]+)$/.exec(location.hash) || ['', ''])[1];

/**
 * A link to a run's page. A run ID starts with a timestamp, so its end tells runs apart best.
 * @type {(id: string, modules: string, node?: string) => Cell}
 */
export const runLink = (id, modules, node) =>
  ({ text: `${modules}\u00a0#${id.slice(-6)}${node ? ` on ${node}` : ''}`, fragment: `runs/${id}` });

/**
 * A run's warnings without its notes, which mean that nothing is missing.
 * @type {(figures: Run['figures']) => Warning[]}
 */
export const gapsOf = ({ warnings = [] }) => warnings.filter(({ is_note }) => !is_note);

/** @type {(run: Run) => import('./dom.js').StyledCell} */
export const stateCell = ({ state, paused, figures }) => (state === 'completed' && gapsOf(figures).length
  ? { text: 'completed with warnings', style: 'warn' }
  : { text: paused ? 'paused' : state, style: STATE_COLORS[state] });

/** @type {(warning: Warning) => Cell[]} */
export const warningCells = ({ subject, count, example, cause, remedy }) =>
  [wide((subject && `${subject}: `) + cause + (example && `\nExample: ${example}`)), count, wide(remedy)];

/** @type {(counts: Counts) => string} */
const formatTotal = counts => formatNumber(Object.values(counts).reduce((total, count) => total + count, 0));

/**
 * Adds a sample. The run's figures cover all nodes, and its own duration says how old they are.
 * @type {(run: Run) => void}
 */
function chartRate({ state, figures }) {
  const earlier = charted || figures;
  const seconds = (figures.duration_ms - earlier.duration_ms) / 1000;
  // A resumed run counts its duration afresh.
  if (!charted || seconds < 0) charted = figures;
  if (state === 'running' && seconds < 1) return;
  charted = figures;
  /** @type {(name: 'pages' | 'items') => number} */
  const rate = name => (state === 'running' ? Math.max(0, figures[name] - earlier[name]) / seconds : 0);
  const sample = { time_ms: Date.now(), pages: rate('pages'), items: rate('items') };
  chart.update([...chart.samples, sample].slice(-SAMPLES_MAX));
}

/** @type {(figures: Run['figures']) => void} */
function renderOutcomes({ status_classes, errors }) {
  const groups = Object.entries({ response: status_classes, error: errors });
  renderTable('run-outcomes', groups.flatMap(([outcome, counts]) => Object.keys(counts).sort()
    .filter(kind => counts[kind])
    .map(kind => /** @type {import('./dom.js').Row} */ ([outcome + kind, [kind, outcome, counts[kind]]]))));
}

/** @type {(run: Run) => void} */
function renderRun(run) {
  const { figures } = run;
  const { backlog, changes, warnings = [] } = figures;
  const state = stateCell(run);
  const notes = [run.reason, run.waits_for, run.forecast, ...figures.notices].filter(Boolean);
  setText(byId('run-title'), `Run of ${run.name || run.modules.join('+')}`);
  setText(byId('run-state'), state.text);
  byId('run-state').className = state.style || '';
  setText(byId('run-notes'), notes.join('\n'));
  byId('run-notes').hidden = !notes.length;
  renderList('run-facts', Object.entries({
    ID: run.id, Account: run.account || 'none', Platform: run.platform, Node: run.node || '',
    Dispatched: formatDateTime(run.created_at), Ended: run.ended_at ? formatDateTime(run.ended_at) : '',
    Duration: formatDuration(figures.duration_ms),
  }).filter(([, value]) => value));
  renderList('run-figures', Object.entries({
    Pages: formatNumber(figures.pages), Items: formatNumber(figures.items),
    Bytes: formatCompact(figures.bytes), 'Queued URLs': formatNumber(figures.ledger.queued),
    'Skipped URLs': formatTotal(figures.skipped), Retries: formatNumber(figures.retries),
    Errors: formatTotal(figures.errors), 'Dead letters': formatNumber(run.dead_letters),
    '4xx and 5xx': formatNumber((figures.status_classes['4xx'] || 0) + (figures.status_classes['5xx'] || 0)),
    ...backlog && {
      'Unfinished tasks': formatNumber(backlog.tasks),
      'Oldest task': backlog.oldest_ms ? formatDuration(Math.max(0, Date.now() - backlog.oldest_ms)) : 'none',
    },
  }));
  byId('run-changes').hidden = !changes;
  const freshness = changes && changes.freshness;
  renderList('run-change-counts', Object.entries({
    ...labeled(CHANGES, changes),
    ...freshness && { ...labeled(FRESHNESS, freshness), 'Stale (estimate)': staleShare(freshness) },
  }));
  byId('run-incomplete').hidden = !warnings.length;
  byId('run-incomplete').classList.toggle('incomplete', gapsOf(figures).length > 0);
  setText(byId('run-warnings-note'), gapsOf(figures).length ? 'this run may be incomplete' : '');
  renderTable('run-warnings', warnings.map(warning =>
    [`${warning.code} ${warning.subject}`, [
      warning.is_note ? `${warning.code} (note)` : warning.code, ...warningCells(warning),
    ]]));
}

/**
 * An item's fields. An item that is no JSON object has the single field `item`.
 * @type {(line: string) => Map<string, unknown>}
 */
const fieldsOf = line => new Map(line.startsWith('{') ? Object.entries(JSON.parse(line)) : [['item', line]]);

/** @type {(value: unknown) => Cell} */
function valueCell(value = '') {
  const text = typeof value === 'string' ? value : JSON.stringify(value);
  return wide(text.length > VALUE_CHARACTERS_MAX ? `${text.slice(0, VALUE_CHARACTERS_MAX)}…` : text);
}

/** @type {(lines: string[], run: Run) => void} */
function renderItems(lines, run) {
  const items = lines.map(fieldsOf).reverse();
  // mocra's own ids are long hashes, which would crowd out the item's data.
  const names = [...new Set(items.flatMap(item => [...item.keys()]))]
    .filter(name => !name.startsWith('_mocra_'));
  const columns = names.slice(0, COLUMNS_MAX);
  setColumns('run-items', columns.length ? columns : ['']);
  renderTable('run-items', items.map((item, index) =>
    [String(index), columns.map(name => valueCell(item.get(name)))]));
  let note = names.length > COLUMNS_MAX ? `the first ${COLUMNS_MAX} of ${names.length} fields` : '';
  if (!items.length && run.figures.items) note = 'only the default sink, items.jsonl, can be shown here';
  setText(byId('run-items-note'), note);
}

/** @type {(run: Run) => Promise<void>} */
async function refreshFailures({ id, state, figures }) {
  const pages = figures.pages + figures.retries + figures.ledger.done + figures.ledger.dead;
  const isDue = pages !== listed.pages && Date.now() - listed.atMs >= FAILURES_INTERVAL_MS;
  if (id === listed.id && state === listed.state && !isDue) return;
  /** @type {{fetches: Fetch[]}} */
  const { fetches } = await get(`/runs/${id}/logs?failed=true&limit=${FAILURES_MAX}`);
  if (id !== selectedRun()) return;
  Object.assign(listed, { id, state, pages, atMs: Date.now() });
  const latest = fetches.sort((left, right) => right.at.localeCompare(left.at)).slice(0, FAILURES_MAX);
  byId('run-failed').hidden = !latest.length;
  setText(byId('run-failures-note'), latest.length === FAILURES_MAX ? `the latest ${FAILURES_MAX}` : '');
  renderTable('run-failures', latest.map(({ at, url, end, status, error, message }, row) => [`${row}`, [
    wide(url), wide(`${error}: ${message || `status ${status}`}`), end === 'dead' ? 'dead letter' : end,
    formatDateTime(at),
  ]]));
}

/**
 * Updates the run's page, if it is open. Throws only if the API key is rejected.
 * @type {() => Promise<void>}
 */
export async function refreshRun() {
  const id = selectedRun();
  if (!id) return;
  try {
    /** @type {Run} */
    const run = await get(`/runs/${id}`);
    if (id !== selectedRun()) return;
    renderRun(run);
    renderOutcomes(run.figures);
    byId('run-details').hidden = false;
    chartRate(run);
    await refreshSteering(run, () => id === selectedRun(), refreshRun);
    /** @type {{items: string[]}} */
    const { items } = await get(`/runs/${id}/items?limit=${ITEMS_MAX}`);
    if (id !== selectedRun()) return;
    renderItems(items, run);
    await refreshFailures(run);
    setBanner('run-message');
    await refreshDomains(id);
  } catch (error) {
    if (isKeyRejected(error)) throw error;
    if (id === selectedRun()) setBanner('run-message', error);
  }
}

/**
 * Shows the page that the address names, without the previous run's data.
 * @type {() => void}
 */
export function showPage() {
  byId('run').hidden = !selectedRun();
  byId('overview').hidden = Boolean(selectedRun());
  byId('run-details').hidden = byId('why-result').hidden = byId('run-failed').hidden = true;
  byId('steering').hidden = byId('steer-result').hidden = byId('run-job').hidden = true;
  listed.id = '';
  charted = undefined;
  chart.update([]);
  setColumns('run-items', []);
  setBanner('run-message', byId('inside').hidden && new Error('Enter an API key to see this run.'));
}

/** @type {() => Promise<void>} */
export async function lookUpURL() {
  const id = selectedRun();
  const url = /** @type {HTMLInputElement} */ (byId('why-url')).value;
  /** @type {Promise<{runs: {texts: string[]}[]}>} */
  const response = get(`/why?run=${id}&url=${encodeURIComponent(url)}`);
  const text = await response
    .then(({ runs }) => runs.flatMap(({ texts }) => texts).join('\n'), error => error.message);
  if (id !== selectedRun()) return;
  setText(byId('why-result'), text);
  byId('why-result').hidden = false;
}
