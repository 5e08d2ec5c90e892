// diagnosis.js - from the cluster's status to words: who is master, what is wrong, what to do. Pure.
//
// A finding is {level: 'good' | 'warn' | 'bad', text, advice, detail}; `this` in advice is code.
import {duration, size} from './dom.js';

const LAGGING_MS = 1000;
const SILENT_STATES = ['down', 'hung', 'away'];

export const isSilent = node => SILENT_STATES.includes(node.state);
const isLagging = node => !isSilent(node) && node.lag_ms >= LAGGING_MS;
const keepsUp = node => (node.state === 'up' || node.keeps_up) && !isLagging(node);
const canVote = node => !isSilent(node) && node.state !== 'diverged';
const finding = (level, text, advice, detail) => ({level, text, advice, detail});
const sentence = text => text ? `${text.replace(/^(?!node\d)./, first => first.toUpperCase())}. ` : '';

export function nodeLevel(node) {
  if (isSilent(node)) return 'bad';
  return keepsUp(node) && !node.low_space ? 'good' : 'warn';
}

function stateFinding(node) {
  const why = sentence(node.reason);
  const log = `\`log/${node.id}.log\``;
  if (node.state === 'away') return finding('warn', `${node.id} does not answer.`, `Check the network to ${node.host}.`);
  if (isSilent(node)) {
    return finding('warn', `${node.id} is ${node.state}.`, `${why}Its supervisor restarts it. If it stays so, read ${log}.`);
  }
  if (node.state === 'diverged') {
    return finding('warn', `${node.id} is being rebuilt.`, `${why}Wait for it. If this happens again, check its disk.`);
  }
  if (node.state === 'starting') {
    return finding('warn', `${node.id} is starting.`, 'Wait: with a large database this takes minutes.');
  }
  if (keepsUp(node)) return null;
  const leftMs = node.catch_up?.left_ms;
  const where = isLagging(node) ? `${duration(node.lag_ms)} behind` : 'catching up';
  return finding('warn', `${node.id} is ${where}.`, leftMs ?
    `It will have caught up in about ${duration(leftMs)}.` : `${why}If the lag grows, check its disk, its network and ${log}.`);
}

function nodeFindings(node, cluster) {
  return [
    cluster.master && stateFinding(node),  // else the reason for having no master names each node
    node.low_space && finding(node.id === cluster.master ? 'bad' : 'warn',
      `${node.id} has only ${size(node.disk_free_bytes)} of disk left.`, 'Free some space: a master refuses writes without it.'),
    node.salvage?.length > 0 && finding('warn', `${node.id} had changes that the cluster lacks.`,
      'Look at them with `grizzly-supervisor salvage`.'),
  ];
}

function noMaster(reason) {
  return finding('bad', 'There is no master: writes are not possible.',
    'Bring a majority of the nodes back. If they are lost for good, run `grizzly-supervisor recover`.', sentence(reason));
}

// How many more voting nodes may fail; negative: the majority is gone.
export function spareVoters(cluster) {
  const voters = cluster.nodes.filter(node => node.voting);
  return voters.filter(canVote).length - Math.floor(voters.length / 2) - 1;
}

function clusterFindings(cluster, awayHosts) {
  const isGone = host => cluster.nodes.every(node => node.host !== host || isSilent(node));
  const versions = new Set(cluster.nodes.map(node => node.version).filter(Boolean));
  return [
    cluster.stopping && finding('warn', 'The cluster is being stopped.'),
    !cluster.master && (cluster.switchover ? finding('warn', 'A switchover is under way.') : noMaster(cluster.reason)),
    cluster.master && spareVoters(cluster) < 0 &&
      finding('bad', 'It has no majority: writes cannot be confirmed.', 'Bring the missing nodes back.'),
    awayHosts.map(host => finding('warn', `${isGone(host) ? 'Host' : 'The supervisor of'} ${host} does not answer.`,
      'Check the machine and its network, and that `grizzly-supervisor` runs there.')),
    cluster.change && finding('warn', 'The members are being changed.', sentence(cluster.change)),
    versions.size > 1 && finding('warn', 'The nodes run different versions.',
      'Finish the upgrade with `grizzly-supervisor restart all`.'),
    cluster.refused_statements > 0 && finding('warn', 'A statement crashed a node and is refused for a while.',
      '`grizzly-supervisor status` shows it.'),
  ];
}

// The findings, worst first. The first also names the master.
export function diagnose(cluster) {
  const awayHosts = (cluster.hosts ?? []).filter(host => host.supervisor === 'away').map(host => host.host);
  const watched = cluster.nodes.filter(node => !(awayHosts.includes(node.host) && isSilent(node)));
  const count = cluster.nodes.length;
  const allIsWell = finding('good', count === 1 ? 'It is the only node.' : `All ${count} nodes are up.`);
  const [first = allIsWell, ...others] = [clusterFindings(cluster, awayHosts), watched.map(node => nodeFindings(node, cluster))]
    .flat(2).filter(Boolean).sort((a, b) => (b.level === 'bad') - (a.level === 'bad'));
  return [cluster.master ? {...first, text: `${cluster.master} is the master. ${first.text}`} : first, ...others];
}

// The finding when GET /cluster failed. node is the answer to GET /status, if there was one.
export function diagnoseFailure(error, node) {
  if (error.code === 'NO_MASTER') return noMaster(error.message);
  if (error.code === 'REMOTE_ERROR') {
    return finding('bad', `${node?.role === 'master' ? `${node.id} is the master. ` : ''}The supervisor does not answer.`,
      'No node of this host is restarted or promoted meanwhile. Start it with `grizzly-supervisor run`.');
  }
  return finding('bad', 'The cluster does not answer.', `${sentence(error.message)}This page keeps asking. ` +
    'Try the console of another node, or run `grizzly-supervisor status` on a host.');
}
