// Starts the dashboard: polls the public metrics, and follows the event stream once it has an API key.

import { get, isKeyRejected, readEvents, request, setKey } from './api.js';
import { byId, setBanner } from './dom.js';
import { refreshMetrics, refreshStatus } from './metrics.js';
import { action, appendLog, refreshLists, reloadLog, renderEngine, requeue } from './operations.js';
import { lookUpURL, refreshRun, showPage } from './run.js';

const METRICS_INTERVAL_MS = 2000;
const LISTS_INTERVAL_MS = 5000;
const RECONNECT_DELAY_MS = 2000;

/** @type {(ms: number) => Promise<void>} */
const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));

/**
 * Repeats a task without overlap, so that requests do not pile up on a slow node.
 * @param {() => Promise<void>} task
 * @param {number} intervalMs
 * @param {AbortSignal} [signal]
 */
async function poll(task, intervalMs, signal) {
  while (!(signal && signal.aborted)) {
    await task();
    await sleep(intervalMs);
  }
}

/**
 * Shows the panels that need a key and updates them. Always ends with an error.
 * @type {() => Promise<never>}
 */
async function followEvents() {
  const connection = new AbortController();
  try {
    const response = await request('/events', { signal: connection.signal });
    // The lists depend on whether the key is bound to accounts, which this response says.
    renderEngine(await get('/observability/engine'));
    byId('inside').hidden = false;
    setBanner('message');
    await reloadLog();
    await Promise.race([
      poll(refreshLists, LISTS_INTERVAL_MS, connection.signal),
      readEvents(response, (name, data) => (name === 'engine' ? renderEngine : appendLog)(JSON.parse(data))),
    ]);
    throw new Error('The node closed the connection. Reconnecting…');
  } finally {
    connection.abort();
  }
}

/**
 * Stays connected across node restarts. Asks for a key again if the node rejects this one.
 * @type {(key: string) => Promise<void>}
 */
async function signIn(key) {
  setKey(key);
  byId('access').hidden = true;
  for (;;) {
    const error = await followEvents().catch(reason => reason);
    setBanner('message', error);
    if (isKeyRejected(error) || byId('inside').hidden) break;
    await sleep(RECONNECT_DELAY_MS);
  }
  setKey('');
  byId('inside').hidden = true;
  showPage();
  byId('access').hidden = false;
  byId('key').focus();
}

byId('access').onsubmit = event => {
  event.preventDefault();
  const input = /** @type {HTMLInputElement} */ (byId('key'));
  signIn(input.value.trim());
  input.value = '';
};
byId('range').onchange = refreshMetrics;
byId('requeue').onclick = action(() => requeue('/dlq/requeue', {}));
byId('why').onsubmit = event => {
  event.preventDefault();
  lookUpURL();
};
byId('domain-order').onchange = () => refreshRun().catch(error => setBanner('message', error));
window.onhashchange = () => {
  showPage();
  if (!byId('inside').hidden) refreshRun().catch(error => setBanner('message', error));
};

showPage();
poll(refreshStatus, METRICS_INTERVAL_MS);
poll(refreshMetrics, METRICS_INTERVAL_MS);
