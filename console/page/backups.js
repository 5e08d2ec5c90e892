// backups.js - the page with the backups and the times that can be restored, from GET /archive.
import {get, getStatus} from './api.js';
import {banner, button, grouped, html, note, numberCell, report, size, update, withCode} from './dom.js';
import {askAll} from './group.js';

const ARCHIVE_TIMEOUT_MS = 35e3;
const REFRESH_MS = 3000;
const BUCKET_REFRESH_MS = 60e3;  // a bucket charges for listings

const isBucket = ({cluster}) => cluster.archive?.startsWith('s3://');
const time = us => us ? html('time', {}, new Date(us / 1000).toISOString().replace('Z', `${String(us).slice(-3)}Z`)) : 'unknown';
// --to-time needs a record after its time.
const span = ([from, to]) => from < to ? ['from ', time(from), ' to ', time(to - 1)] : ['the state of ', time(from)];

// [[from, to]] in microseconds. In a bucket, a log that begins with the first record needs no backup.
function rangesOf(part) {
  const starts = [...isBucket(part) && part.log?.lsn === 0 ? [part.log] : [], ...part.backups].filter(start => start.time_us && !start.error);
  return starts.filter((start, i) => start.to_lsn !== starts[i - 1]?.to_lsn).map(start => [start.time_us, start.to_time_us]);
}

// The times that all partitions have. One that has archived all its writes does not limit the end.
function commonRanges(parts) {
  const end = Math.max(...parts.flatMap(rangesOf).flat());
  return parts.map(part => {
    const isComplete = part.cluster.master && part.cluster.nodes.every(node => node.committed_lsn <= part.backups.at(-1)?.to_lsn);
    return rangesOf(part).map(([from, to], i, all) => [from, isComplete && i === all.length - 1 ? end : to]);
  }).reduce((common, ranges) => common.flatMap(a => ranges.map(b => [Math.max(a[0], b[0]), Math.min(a[1], b[1])])).filter(([from, to]) => from <= to));
}

const shellWord = text => /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

// The command that restores to a time, and what its placeholders stand for.
function restoreCommand(part) {
  const {archive} = part.cluster;
  const isRelative = !isBucket(part) && !archive.startsWith('/');
  const source = isBucket(part) ? `${shellWord(archive)} --settings SETTINGS` :
    `FILE --archive ${isRelative ? 'OLD/' : ''}${shellWord(archive)}`;
  const placeholders = [
    isBucket(part) ? '`SETTINGS` is a JSON file with this cluster’s `archive` settings, such as its endpoint, credentials and key.' :
      '`FILE` is a backup from before `TIME`.',
    isRelative && '`OLD` is this cluster’s data directory.',
    '`NEW` is the data directory to create. With `--to-end` instead of `--to-time`, the last archived write is included.',
  ];
  return [html('code', {id: 'restore'}, `grizzly-supervisor restore --from ${source} --to-time TIME --data-dir NEW`),
    note(withCode(placeholders.filter(Boolean).join(' ')))];
}

function summary(parts) {
  if (parts.some(part => part.error)) return banner('bad', 'The range that can be restored is not known.');
  const [{cluster: {archive, nodes}}] = parts;
  if (parts.length > 1 && !parts.every(part => isBucket(part) && !part.cluster.problems.some(({code}) => code === 'partition_unarchived'))) {
    const last = Math.max(...nodes.map(node => node.group_backup_us ?? 0));
    return banner('warn', withCode('Unless all partitions archive below one `archive.url`, the group can be restored only to a `backup --all-partitions`. '),
      last ? ['The last one was sent at ', time(last), '.'] : 'None is known.');
  }
  if (!archive) return banner('warn', withCode('There is no archive, so only backup files can be restored. Set `archive.url` or `archive.dir` to restore to any time.'));
  const ranges = commonRanges(parts);
  if (ranges.length === 0) return banner('bad', withCode(`The archive continues no known backup yet. To take one, run \`grizzly-supervisor ${isBucket(parts[0]) ? 'archive ' : ''}backup\`.`));
  return html('div', {class: `banner ${ranges.length > 1 || parts.some(part => warningsOf(part).length > 0) ? 'warn' : 'good'}`, id: 'ranges'},
    ranges.map(range => html('h2', {}, 'Restorable: ', span(range))),
    restoreCommand(parts[0]));
}

function warningsOf({cluster, backups, archivedLsn}) {
  const end = backups.at(-1)?.to_lsn;
  return [...cluster.problems.filter(({code}) => /archive|backup/.test(code)).map(({message}) => message),
    ...backups.flatMap(({error}) => error ?? []), ...end < archivedLsn ? [`The archive lacks the log after LSN ${grouped(end)}. Take a new backup.`] : []];
}

// When a node last sent the backup. Only an archive knows the time of its last write.
const sentUs = ({cluster}, {lsn}) => Math.max(0, ...cluster.nodes.filter(node => node.backup_lsn === lsn).map(node => node.backup_sent_us ?? 0));

function columnsOf(part) {
  const hasArchive = part.cluster.archive;
  return [
    !isBucket(part) && ['Taken', backup => time(sentUs(part, backup))],
    hasArchive && ['Last write', backup => time(backup.time_us)],
    ['LSN', backup => numberCell(grouped(backup.lsn))],
    hasArchive && ['Log continues to', backup => time(backup.to_time_us)],
    isBucket(part) && ['Size', backup => numberCell(size(backup.size_bytes))],
    isBucket(part) && ['Verified', backup => backup.proved ? 'yes' : 'no'],
  ].filter(Boolean);
}

function section(part) {
  const {partition, cluster, backups, log, error} = part;
  const title = partition ? `Backups of partition ${partition}` : 'Known backups';
  const cells = backup => columnsOf(part).map(([, cell]) => cell(backup));
  return [html('h2', {}, title), error ? banner('bad', error.message) : [
    warningsOf(part).map(text => banner('warn', text)),
    backups.length === 0 ? note('None.') :
      report(title, columnsOf(part).map(([name]) => name), backups.map(cells).reverse()),
    note(isBucket(part) ? cluster.archive : ['Only the last backup from each node is known, and you must still have its file.',
      log && [' The archive also continues any backup ', span([log.time_us, log.to_time_us]), '.']]),
  ]];
}

async function read(prefix) {
  const [cluster, {archive}] = [await get(`${prefix}/cluster`), await get(`${prefix}/status`)];
  const {log, backups} = await get(`${prefix}/archive`, ARCHIVE_TIMEOUT_MS);
  return {cluster, log, backups: backups.sort((a, b) => a.lsn - b.lsn), archivedLsn: archive?.archived_lsn};
}

export function create() {
  const content = html('div', {}, note('Reading the archive…'));

  async function show() {
    const status = await getStatus().catch(error => ({error}));
    if (!status.error && !['admin', 'backup'].includes(status.tokenRole))
      return update(content, banner('warn', 'This page needs a token with the role admin or backup.'));
    const parts = status.error ? [status] : await askAll(status, read);
    update(content, summary(parts), parts.map(section));
    page.intervalMs = parts.some(part => part.error || isBucket(part)) ? BUCKET_REFRESH_MS : REFRESH_MS;
  }

  function showAnew() {
    update(content, note('Reading the archive…'));
    show();
  }

  const element = html('div', {}, html('div', {class: 'title'}, html('h1', {}, 'Backups'), button('Refresh', showAnew)), content);
  const page = {element, refresh: () => document.hidden || show(), intervalMs: REFRESH_MS};
  return page;
}
