// The top domains on a run's page.

import { get } from './api.js';
import { byId, numeric, renderTable } from './dom.js';

/**
 * @typedef {{domain: string, weight?: number, pages: number, queued: number, deferred: number}} Domain
 * @typedef {{dropped_for?: string, max_pages?: number, delay_ms?: number}} Override
 */

const DOMAINS_MAX = 10;
/** The node scans the run's rows for this table, so it waits this multiple of the last scan's time. */
const PAUSE_FACTOR = 20;

let shownRun = '';
let shownOrder = '';
let dueAt = 0;

/** @type {(override?: Override) => string} */
const describe = ({ dropped_for, max_pages, delay_ms } = {}) => [
  dropped_for !== undefined && 'blocked', max_pages !== undefined && `budget ${max_pages}`,
  delay_ms !== undefined && `delay ${delay_ms} ms`,
].filter(Boolean).join(', ');

/** @type {(run: string, startedAt: number) => void} */
function pause(run, startedAt) {
  if (run === shownRun) dueAt = startedAt + PAUSE_FACTOR * (performance.now() - startedAt);
}

/** @type {(run: string) => Promise<void>} */
export async function refreshDomains(run) {
  if (run !== shownRun) {
    [shownRun, dueAt] = [run, 0];
    byId('run-top-domains').hidden = true;
  }
  const order = /** @type {HTMLSelectElement} */ (byId('domain-order')).value;
  if (order !== shownOrder) dueAt = 0;
  shownOrder = order;
  const startedAt = performance.now();
  if (startedAt < dueAt) return;
  dueAt = Infinity;
  try {
    /** @type {{domains: Domain[], overrides?: Record<string, Override>}} */
    const { domains, overrides = {} } =
      await get(`/runs/${run}/domains?limit=${DOMAINS_MAX}&sort=${order}`);
    if (run !== shownRun) return;
    byId('run-top-domains').hidden = !domains.length;
    renderTable('run-domains', domains.map(({ domain, weight, pages, queued, deferred }) => [domain, [
      domain, numeric(weight ? weight.toFixed(1) : '–'), pages, queued, deferred,
      describe(overrides[`*.${domain}`]),
    ]]));
  } finally {
    pause(run, startedAt);
  }
}
