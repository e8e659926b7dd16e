// The panels that need no API key: status, totals, charts, queue lag and latency by phase.

import { get, request } from './api.js';
import { Chart } from './chart.js';
import { byId, numeric, renderTable, setBanner, setText, wide } from './dom.js';
import { formatCompact, formatDuration, formatNumber } from './format.js';

/** @typedef {{name: string, labels: Record<string, string>, value: number}} Metric */

const PHASES = { dns: 'DNS', connect: 'Connect', tls: 'TLS', first_byte: 'First byte', total: 'Total' };

const charts = [
  new Chart('throughput-chart', {
    unit: 'per second',
    series: [
      { field: 'pages_per_second', label: 'Pages/s', color: 'accent' },
      { field: 'items_per_second', label: 'Items/s', color: 'good' },
    ],
  }),
  new Chart('error-chart', {
    unit: 'per second',
    series: [
      { field: 'errors_per_second', label: 'Errors/s', color: 'bad' },
      { field: 'retries_per_second', label: 'Retries/s', color: 'warn' },
    ],
  }),
  new Chart('latency-chart', {
    unit: 'ms',
    format: formatDuration,
    series: [
      { field: 'latency_p50_ms', label: 'p50', color: 'accent' },
      { field: 'latency_p95_ms', label: 'p95', color: 'warn' },
    ],
  }),
  new Chart('queue-chart', {
    unit: 'URLs',
    stepMin: 1,
    series: [{ field: 'queued_urls', label: 'Queued URLs', color: 'accent' }],
  }),
];

/**
 * Parses the Prometheus text format.
 * @type {(text: string) => Metric[]}
 */
function parseMetrics(text) {
  return [...text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)].map(([, name, labels = '', value]) => {
    const pairs = [...labels.matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)].map(match => match.slice(1));
    return { name, labels: Object.fromEntries(pairs), value: Number(value) };
  });
}

/** @type {(metrics: Metric[], name: string, labels?: Record<string, string>) => Metric[]} */
const select = (metrics, name, labels = {}) => metrics.filter(metric =>
  metric.name === name && Object.entries(labels).every(([label, value]) => metric.labels[label] === value));

/**
 * Interpolates within a histogram bucket, as the node does for the latency chart.
 * @type {(buckets: Metric[], rank: number) => string}
 */
function latencyAtRank(buckets, rank) {
  if (!rank) return '–';
  let [lowerMs, below] = [0, 0];
  for (const { labels, value } of buckets.slice(0, -1)) {
    const upperMs = Number(labels.le) * 1000;
    if (value >= rank) {
      return formatDuration(lowerMs + (upperMs - lowerMs) * (rank - below) / (value - below));
    }
    [lowerMs, below] = [upperMs, value];
  }
  return `> ${formatDuration(lowerMs)}`;
}

/** @type {(id: string, value: number) => void} */
function setFigure(id, value) {
  setText(byId(id), value < 1e6 ? formatNumber(value) : formatCompact(value));
  byId(id).title = formatNumber(value);
}

/** @type {(partitions: Metric[]) => void} */
function renderLag(partitions) {
  const topics = [...new Set(partitions.map(({ labels }) => labels.topic))].sort();
  byId('broker').hidden = !topics.length;
  renderTable('lag', topics.map(topic => {
    const lags = partitions.filter(({ labels }) => labels.topic === topic).map(({ value }) => value);
    return [topic, [wide(topic), lags.reduce((total, lag) => total + lag), lags.length, Math.max(...lags)]];
  }));
}

/** @type {() => Promise<void>} */
async function refreshTotals() {
  const metrics = parseMetrics(await (await request('/metrics')).text());
  /** @type {(name: string, labels?: Record<string, string>) => number} */
  const sum = (name, labels) => select(metrics, name, labels).reduce((total, { value }) => total + value, 0);
  // Every sink receives every item, so adding up sinks would count items twice.
  const itemsBySink = select(metrics, 'mocra_items_total')
    .map(({ name, labels }) => sum(name, { sink: labels.sink }));
  setFigure('pages', sum('mocra_fetch_requests_total'));
  setFigure('items', Math.max(0, ...itemsBySink));
  setFigure('errors', sum('mocra_fetch_errors_total'));
  setFigure('queued', sum('mocra_queue_depth', { queue: 'frontier' }));
  setFigure('in-flight', sum('mocra_frontier_urls', { state: 'active' }));
  setFigure('active-runs', sum('mocra_runs', { state: 'running' }));
  setFigure('dead-letters', sum('mocra_dlq_messages'));
  renderLag(select(metrics, 'mocra_queue_lag'));
  renderTable('phases', Object.entries(PHASES).map(([phase, label]) => {
    const buckets = select(metrics, 'mocra_fetch_duration_seconds_bucket', { phase });
    const count = sum('mocra_fetch_duration_seconds_count', { phase });
    const percentiles = [0.5, 0.95, 0.99].map(quantile => numeric(latencyAtRank(buckets, quantile * count)));
    return [phase, [label, ...percentiles, count]];
  }));
}

/** @type {(range: string) => Promise<import('./chart.js').Sample[]>} */
const loadHistory = async range => (await get(`/metrics/history?range=${range}`)).samples;

/** @type {() => Promise<void>} */
async function refreshCharts() {
  const picker = /** @type {HTMLSelectElement} */ (byId('range'));
  const range = picker.value;
  const recent = await loadHistory('5m');
  const samples = range === '5m' ? recent : await loadHistory(range);
  if (range !== picker.value) return;
  for (const chart of charts) chart.update(samples);
  if (recent.length) setFigure('rate', recent[recent.length - 1].pages_per_second);
}

/** @type {() => Promise<void>} */
export async function refreshMetrics() {
  try {
    await Promise.all([refreshTotals(), refreshCharts()]);
    setBanner('stale');
  } catch (error) {
    setBanner('stale', error, 'Metrics are not updating: ');
  }
}

/** @type {() => Promise<void>} */
export async function refreshStatus() {
  const badge = byId('state');
  try {
    // The probes describe the node in their 503 responses too.
    const probes = ['/health', '/ready'].map(async path => (await fetch(path)).json());
    const [health, ready] = await Promise.all(probes);
    const state = ready.status.replace('_', ' ') + (health.status === 'up' ? '' : `, ${health.status}`);
    setText(badge, state);
    badge.className = health.status === 'down' ? 'bad' : state === 'ready' ? 'good' : 'warn';
    setText(byId('version'), `v${health.version}`);
    const { network = { status: 'up' } } = health.components;
    byId('network').hidden = network.status === 'up';
    setText(byId('network'), `Network ${network.status}${network.error ? `: ${network.error}` : ''}`);
  } catch {
    setText(badge, 'unreachable');
    badge.className = 'bad';
  }
}
