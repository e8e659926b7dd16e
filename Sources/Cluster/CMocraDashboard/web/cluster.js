// The cluster panel: the leader, each member's role and health, and the shards. A standalone node has none.

import { get } from './api.js';
import { byId, numeric, renderTable, setText, wide } from './dom.js';
import { formatDuration } from './format.js';

/**
 * @typedef {{id: string, name: string, address: string, role: string, healthy: boolean, live: boolean,
 *   last_contact_ms?: number, runs: number, fault?: string}} Member
 * @typedef {{node: string, role: string, term: number, leader?: string, error?: string, warnings: string[],
 *   nodes: Member[], shards?: number, handovers?: number}} Cluster
 * @typedef {{shard: number, state: string, node?: string, successor?: string, journal_records: number,
 *   heir?: string, in_transit: number, error?: string}} Shard
 */

/** @type {(member: Member) => import('./dom.js').Cell} */
function health({ healthy, live, fault }) {
  if (fault) return { text: `${fault} fault`, style: 'bad' };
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

/** @type {(shard: Shard) => import('./dom.js').Cell} */
function availability({ state, successor, error }) {
  if (state === 'open') return { text: state, style: 'good' };
  if (state === 'moving') return { text: `moving to ${successor}`, style: 'warn' };
  return { text: error ? `${state}: ${error}` : state, style: 'bad' };
}

/** @type {(shards: Shard[], handovers: number) => void} */
function renderShards(shards, handovers) {
  const open = shards.filter(({ state }) => state !== 'unavailable').length;
  setText(byId('sharding-summary'), `${open} of ${shards.length} available, ${handovers} handovers`);
  renderTable('shards', shards.map(shard => [
    String(shard.shard),
    [shard.shard, wide(shard.node || '–'), availability(shard), shard.heir || '–', shard.journal_records,
      shard.state === 'unavailable' ? { text: '–', style: 'number' } : shard.in_transit],
  ]));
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
  byId('sharding').hidden = !(raft && raft.shards);
  if (raft) render(raft);
  if (raft && raft.shards) renderShards((await get('/cluster/shards')).shards, raft.handovers || 0);
  return raft && raft.node;
}
