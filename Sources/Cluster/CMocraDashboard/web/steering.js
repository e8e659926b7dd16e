// The options of a job on its run's page, and the controls that stop, resume and change it.

import { get, post } from './api.js';
import { byId, renderList, setText } from './dom.js';

/**
 * @typedef {import('./run.js').Run} Run
 * @typedef {{warnings: string[]}} Receipt
 */

const VALUES_MAX = 10;

/**
 * Adds to a job, and keeps what it has.
 * @type {(id: string, job: object) => Promise<Receipt>}
 */
const add = async (id, job) => (await post(`/jobs/${id}/change`, { job, keep_patterns: true })).json();

/** @type {(id: string, domains: string[]) => Promise<Receipt>} */
async function block(id, domains) {
  const bytes = new TextEncoder().encode(domains.join('\n'));
  const data = btoa(Array.from(bytes, byte => String.fromCharCode(byte)).join(''));
  const { upload } = await (await post(`/jobs/${id}/uploads`, { data })).json();
  return add(id, { block_list: `upload:${upload}` });
}

/**
 * By the id of its form: what an edit does with the words in its field, and what it then says.
 * @type {Record<string, [(id: string, words: string[]) => Promise<Receipt>, string]>}
 */
const EDITS = {
  'steer-seeds': [(id, urls) => add(id, { urls }), 'Added'],
  'steer-exclude': [(id, exclude) => add(id, { exclude }), 'Excluded'],
  'steer-block': [block, 'Blocked'],
};

/**
 * Performs a request, and shows its result or its error beside the controls.
 * @type {(perform: () => Promise<string>, refresh: () => Promise<void>) => Promise<void>}
 */
async function report(perform, refresh) {
  const [text, style] = await perform().then(done => [done, 'good'], error => [error.message, 'bad']);
  const result = byId('steer-result');
  setText(result, text);
  result.className = `banner wide ${style}`;
  result.hidden = false;
  // The periodic refresh reports a rejected key.
  await refresh().catch(() => {});
}

/** @type {(value: unknown) => string} */
function formatOption(value) {
  if (!Array.isArray(value)) return String(value);
  const rest = value.length - VALUES_MAX;
  return [...(rest > 0 ? [`${rest} earlier`] : []), ...value.slice(-VALUES_MAX)].join(', ');
}

/** @type {(run: Run, refresh: () => Promise<void>) => void} */
function connectControls({ id, state, is_stopped }, refresh) {
  const isActive = ['queued', 'running'].includes(state);
  const button = /** @type {HTMLButtonElement} */ (byId('steer-run'));
  button.disabled = isActive && Boolean(is_stopped);
  setText(button, button.disabled ? 'Stopping…' : isActive ? 'Stop' : 'Resume');
  button.onclick = () => report(async () => {
    await post(`/runs/${id}/${isActive ? 'stop' : 'resume'}`);
    return isActive ? 'The job stops, and keeps its queue until you resume it.' : 'The job resumes.';
  }, refresh);
  for (const [form, [perform, done]] of Object.entries(EDITS)) {
    const input = byId(form).getElementsByTagName('input')[0];
    byId(form).onsubmit = event => {
      event.preventDefault();
      const words = input.value.split(/\s+/).filter(Boolean);
      if (!words.length) return;
      report(async () => {
        const { warnings } = await perform(id, words);
        input.value = '';
        const wait = isActive ? [] : ['This is only stored until you resume the job.'];
        return [`${done} ${words.join(', ')}.`, ...wait, ...warnings].join('\n');
      }, refresh);
    };
  }
}

/**
 * Shows a job's options and controls. Other runs have neither.
 * @type {(run: Run, isShown: () => boolean, refresh: () => Promise<void>) => Promise<void>}
 */
export async function refreshSteering(run, isShown, refresh) {
  // A module of the node's own may have this name too, and then has no job.
  const job = run.modules.join() === 'job' ? await get(`/jobs/${run.id}`).catch(() => null) : null;
  if (!isShown()) return;
  byId('run-job').hidden = !job;
  byId('steering').hidden = !job || run.state === 'cancelled';
  if (!job) return;
  renderList('run-options', Object.entries(job).filter(([name]) => name !== 'version')
    .map(([name, value]) => [name, formatOption(value)]));
  connectControls(run, refresh);
}
