// The panels that need an API key: runs, modules, warnings, hosts, dead letters and the log.

import { get, isKeyRejected, post } from './api.js';
import { refreshCluster } from './cluster.js';
import { byId, numeric, renderTable, setBanner, setText, wide } from './dom.js';
import { formatDateTime, formatDuration, formatNumber } from './format.js';
import { gapsOf, refreshRun, runLink, staleShare, stateCell, warningCells } from './run.js';

/**
 * The response fields that the panels use. GET /openapi.json has the full schemas.
 * @typedef {import('./dom.js').Row} Row
 * @typedef {Record<string, number>} Counts
 * @typedef {import('./run.js').Changes} Changes
 * @typedef {{id: string, modules: string, pages: number, pages_per_second: number, items: number,
 *   account: string, changes?: Changes, queued: number, ledger: Counts,
 *   waits_for?: string, trouble?: string, forecast?: string, limit_advice?: string, name?: string}} ActiveRun
 * @typedef {{name: string, paused: string[], runs: ActiveRun[], errors: Counts, skipped: Counts,
 *   accounts?: string[],
 *   queues: {name: string, unit: string, depth: number, watermark?: number}[],
 *   slowest_hosts: {host: string, fetches: number, mean_ms: number, max_ms: number}[]}} Engine
 * @typedef {import('./run.js').Run} Run
 * @typedef {{host: string, queued: number, has_more: boolean, delay_ms: number, next_ms: number,
 *   blocked_ms: number, resting: boolean, order?: {dropped_for?: string, blocked_until?: string}}} Host
 * @typedef {{id: string, url?: string, node: string, kind: string, text: string,
 *   last_failed: string}} DeadLetter
 * @typedef {{name: string, paused: boolean, active_runs: number, cron?: string, next?: string}} Module
 * @typedef {{number: number, time: string, level: string, message: string, module?: string}} LogLine
 */

const ROWS_MAX = 10;
const LOG_CHARACTERS_MAX = 100000;
/** @type {Record<string, string>} */
const LEVEL_COLORS = { warning: 'warn', error: 'bad' };

/** Whether the API key is bound to accounts, so that node-wide routes refuse it. */
let isBound = false;
/** @type {string[]} */
let localRuns = [];
let lastLogNumber = 0;
/** @type {LogLine[]} */
let events = [];

/**
 * Makes a click handler that reports a failure and refreshes the lists after a success.
 * @type {(perform: () => unknown) => () => Promise<void>}
 */
export const action = perform => async () => {
  try {
    await perform();
    setBanner('message');
    await refreshLists();
  } catch (error) {
    setBanner('message', error);
  }
};

/**
 * Requeues dead letters, and says if some wait for a stopped run.
 * @param {string} path
 * @param {object} [body]
 */
export async function requeue(path, body) {
  /** @type {{stopped_runs?: string[]}} */
  const { stopped_runs: stopped = [] } = await (await post(path, body)).json();
  const runs = [...new Set(stopped)].map(id => `#${id.slice(-6)}`).join(', ');
  setText(byId('requeue-note'), runs && `requeued, and stored until you resume ${runs}`);
}

/** @type {(text: string, perform: () => unknown) => import('./dom.js').Cell} */
const button = (text, perform) => ({ ...numeric(text), onClick: action(perform) });

/** @type {(account: string) => import('./dom.js').Cell} */
const accountCell = account => ({ text: account, style: 'account' });

/** @type {(changes?: Changes) => string} */
const formatChanges = changes => (changes ? [
  ...['new', 'changed', 'removed'].map(name => `${formatNumber(changes[name])}\u00a0${name}`),
  ...changes.freshness ? [`${staleShare(changes.freshness)}\u00a0stale`] : [],
].join(', ') : '');

/** @type {(engine: Engine) => void} */
export function renderEngine(engine) {
  const isPaused = engine.paused.includes('node');
  isBound = Boolean(engine.accounts);
  localRuns = engine.runs.map(({ id }) => id);
  setText(byId('name'), `/ ${engine.name}${engine.accounts ? ` / ${engine.accounts.join(', ')}` : ''}`);
  setText(byId('scope'), engine.accounts ? `Only ${engine.accounts.join(', ')}` : 'All accounts');
  byId('pause').hidden = isBound;
  if (isBound) byId('cluster').hidden = byId('sharding').hidden = true;
  setText(byId('pause'), isPaused ? 'Resume node' : 'Pause node');
  byId('pause').onclick = action(() => post(`/control/${isPaused ? 'resume' : 'pause'}`, { scope: 'node' }));
  renderTable('runs', engine.runs.map(run => [run.id, [
    runLink(run.id, run.name || run.modules), accountCell(run.account),
    run.pages, run.pages_per_second, run.items,
    formatChanges(run.changes), run.queued,
    wide(run.waits_for
      || [run.trouble || run.forecast || 'running', run.limit_advice].filter(Boolean).join('; ')),
    button('Cancel', () =>
      confirm('Cancel this run? It cannot be resumed.') && post(`/runs/${run.id}/cancel`)),
  ]]));
  renderTable('ledger', engine.runs.map(({ id, modules, name, ledger }) => {
    const parts = [ledger.done, ledger.queued, ledger.leased, ledger.filtered, ledger.dead];
    const rest = parts.reduce((left, part) => left - part, ledger.discovered);
    const balance = rest ? { text: `off by ${rest}`, style: 'bad' } : { text: 'balanced', style: 'good' };
    return [id, [runLink(id, name || modules), ledger.discovered, ...parts, balance]];
  }));
  renderTable('queues', engine.queues.map(({ name, unit, depth, watermark }) => {
    const used = numeric(watermark ? `${Math.round(depth * 100 / watermark)}%` : '–');
    if (watermark && depth >= watermark) used.style += ' bad';
    const capacity = watermark === undefined ? numeric('disk space') : watermark;
    return [name, [name, numeric(`${formatNumber(depth)} ${unit}`), capacity, used]];
  }));
  renderTable('hosts', engine.slowest_hosts.map(({ host, fetches, mean_ms, max_ms }) =>
    [host, [wide(host), fetches, numeric(formatDuration(mean_ms)), numeric(formatDuration(max_ms))]]));
  const kinds = Object.entries({ failed: engine.errors, skipped: engine.skipped })
    .flatMap(([outcome, counts]) => Object.entries(counts).map(([kind, count]) => ({ outcome, kind, count })))
    .filter(({ count }) => count > 0)
    .sort((left, right) => right.count - left.count);
  renderTable('kinds', kinds.map(({ outcome, kind, count }) => [outcome + kind, [kind, outcome, count]]));
}

/** @type {(line: LogLine) => void} */
export function appendLog(line) {
  // The event stream overlaps with the lines loaded on connecting.
  if (line.number <= lastLogNumber) return;
  lastLogNumber = line.number;
  if (line.module || line.level in LEVEL_COLORS) events = [line, ...events].slice(0, ROWS_MAX);
  renderTable('events', events.map(({ number, time, module, message, level }) => [String(number), [
    formatDateTime(time), module || 'node', { text: message, style: `wide ${LEVEL_COLORS[level] || ''}` },
  ]]));
  const log = byId('log');
  const isAtEnd = log.scrollTop + log.clientHeight > log.scrollHeight - 20;
  setText(log, `${log.textContent}${line.time} ${line.level} ${line.message}\n`.slice(-LOG_CHARACTERS_MAX));
  if (isAtEnd) log.scrollTop = log.scrollHeight;
}

/**
 * Replaces the log, because a restarted node numbers its lines from 1 again.
 * @type {() => Promise<void>}
 */
export async function reloadLog() {
  /** @type {{lines: LogLine[]}} */
  const { lines } = await get('/observability/logs?limit=200');
  lastLogNumber = 0;
  events = [];
  setText(byId('log'), '');
  lines.forEach(appendLog);
}

/** @type {() => Promise<void>} */
async function refreshDeadLetters() {
  /** @type {{messages: DeadLetter[]}} */
  const { messages } = await get('/dlq/messages?limit=50');
  renderTable('letters', messages.map(({ id, url, node, kind, text, last_failed }) => {
    const showDetails = action(async () => {
      setText(byId('letter'), JSON.stringify(await get(`/dlq/messages/${id}`), null, 2));
      byId('letter').hidden = false;
      byId('letter').focus();
    });
    return [id, [
      { text: url || `input of step ${node}`, style: 'wide link', onClick: showDetails },
      wide(`${kind}: ${text}`), formatDateTime(last_failed),
      button('Requeue', () => requeue(`/dlq/messages/${id}/requeue`)),
    ]];
  }));
}

/** @type {(run: Run) => import('./dom.js').Cell} */
const linkTo = run => runLink(run.id, run.name || run.modules.join('+'), run.node);

/** @type {(run: Run) => Row[]} */
const warningRows = run => gapsOf(run.figures).map(warning =>
  [`${run.id} ${warning.code} ${warning.subject}`, [linkTo(run), ...warningCells(warning)]]);

/** @type {(run: Run) => Row} */
function recentRunRow(run) {
  const { pages, items, notices, changes } = run.figures;
  return [run.id, [
    linkTo(run), accountCell(run.account), stateCell(run), pages, items, formatChanges(changes),
    run.dead_letters, wide(run.reason || run.waits_for || notices[0] || ''),
  ]];
}

/** @type {() => Promise<void>} */
async function refreshRuns() {
  const localNode = isBound ? undefined : await refreshCluster();
  /** @type {{runs: Run[]}} */
  const { runs: active } = await get('/runs?state=running');
  /** @type {{runs: Run[]}} */
  const { runs } = await get(`/runs?limit=${active.length + ROWS_MAX}`);
  const recent = runs.filter(run => !active.some(({ id }) => id === run.id)).slice(0, ROWS_MAX);
  // The event stream has only this node's active runs.
  const remote = active.filter(({ id, node }) =>
    (isBound ? node && !localRuns.includes(id) : localNode && node !== localNode));
  const warnings = [...active, ...recent].flatMap(warningRows);
  renderTable('ended', [...remote, ...recent].map(recentRunRow));
  renderTable('warnings', warnings);
  byId('incomplete').hidden = !warnings.length;
}

/** @type {() => Promise<void>} */
async function refreshModules() {
  /** @type {{modules: Module[]}} */
  const { modules } = await get('/modules');
  renderTable('modules', modules.map(({ name, paused, active_runs, cron, next }) => [name, [
    wide(name), paused ? { text: 'paused', style: 'warn' } : 'ready', active_runs, cron || 'none',
    next ? formatDateTime(next) : '',
    cron && !isBound ? button('Run now', () => post(`/schedules/${encodeURIComponent(name)}/fire`)) : '',
  ]]));
}

/**
 * Why a host is not being fetched; empty if nothing blocks it.
 * @type {(host: Host) => string}
 */
function blockReason({ order = {}, resting, blocked_ms }) {
  if (order.dropped_for) return `dropped: ${order.dropped_for}`;
  if (order.blocked_until) return `blocked until ${formatDateTime(order.blocked_until)}`;
  if (resting) return 'backing off';
  return blocked_ms ? 'throttled by the host' : '';
}

/** @type {() => Promise<void>} */
async function refreshFrontier() {
  /** @type {{hosts: Host[]}} */
  const byBlock = await get(`/frontier?limit=${ROWS_MAX}&sort=blocked`);
  /** @type {{hosts: Host[]}} */
  const bySize = await get(`/frontier?limit=${ROWS_MAX}`);
  const blocked = byBlock.hosts.filter(blockReason);
  const largest = bySize.hosts.filter(({ host }) => !blocked.some(other => other.host === host));
  renderTable('waiting', [...blocked, ...largest].map(host => [host.host, [
    wide(host.host), numeric(formatNumber(host.queued) + (host.has_more ? '+' : '')),
    numeric(formatDuration(host.delay_ms)), numeric(host.next_ms ? formatDuration(host.next_ms) : 'now'),
    blockReason(host) || 'ready',
  ]]));
}

/**
 * Refreshes the tables that the event stream does not cover. Throws only if the API key is rejected.
 * @type {() => Promise<void>}
 */
export async function refreshLists() {
  try {
    await Promise.all(
      [refreshRun(), refreshRuns(), refreshModules(), refreshDeadLetters(), refreshFrontier()]);
    setBanner('stale-lists');
  } catch (error) {
    if (isKeyRejected(error)) throw error;
    setBanner('stale-lists', error, 'Runs, hosts or dead letters are not updating: ');
  }
}
