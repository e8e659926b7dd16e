// The cluster panel: the leader, and each member's role and health. A standalone node has none.

import { get } from './api.js';
import { byId, numeric, renderTable, setText, wide } from './dom.js';
import { formatDuration } from './format.js';

/**
 * @typedef {{id: string, name: string, address: string, role: string, healthy: boolean, live: boolean,
 *   last_contact_ms?: number, runs: number}} Member
 * @typedef {{node: string, role: string, term: number, leader?: string, error?: string, warnings: string[],
 *   nodes: Member[]}} Cluster
 */

/** @type {(member: Member) => import('./dom.js').Cell} */
function health({ healthy, live }) {
  if (!healthy) return { text: 'unreachable', style: 'bad' };
  return live ? { text: 'healthy', style: 'good' } : { text: 'no lease', style: 'warn' };
}

/** @type {(cluster: Cluster) => void} */
function render({ node, role, term, leader, error, warnings, nodes }) {
  const state = role === 'unjoined' ? 'not a member yet' : leader ? `leader ${leader}` : 'no leader';
  setText(byId('cluster-summary'), `${state}, term ${term}`);
  byId('cluster-summary').className = leader ? '' : 'bad';
  const problems = [...new Set([error, ...warnings])].filter(Boolean);
  setText(byId('cluster-warnings'), problems.join('\n'));
  byId('cluster-warnings').hidden = !problems.length;
  renderTable('members', nodes.map(member => {
    const { id, name, address, last_contact_ms: contactMs, runs } = member;
    return [id, [
      wide(name === node ? `${name} (this node)` : name), wide(address), member.role, health(member),
      numeric(typeof contactMs === 'number' ? formatDuration(contactMs) : '–'), runs,
    ]];
  }));
}

/**
 * Returns this node's name in the cluster, if it is in one.
 * @type {() => Promise<string | undefined>}
 */
export async function refreshCluster() {
  // Unlike /cluster/nodes, this route also succeeds on a standalone node.
  /** @type {{raft?: Cluster}} */
  const { raft } = await get('/status');
  byId('cluster').hidden = !raft;
  if (raft) render(raft);
  return raft && raft.node;
}
