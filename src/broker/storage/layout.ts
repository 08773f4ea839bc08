/**
 * Lists everything that a data directory may hold. docs/reference/data-directory.md is generated from this file, and
 * the simulation tests fail when a broker creates anything else.
 */

/** Whether an operator may delete it while the broker is stopped. */
export type Deletion = 'yes' | 'no' | 'when its records are not needed'

export type LayoutEntry = readonly [
  /** `<…>` and `*` stand for any text within one name, and a directory ends in a slash. */
  name: string,
  /** The directory of `src` that creates it, or who else does. */
  writer: string,
  /** Whether it is durable before anything relies on it. */
  isSynced: boolean,
  deletion: Deletion,
  purpose: string,
]

const ifUnneeded = 'when its records are not needed'

// biome-ignore format: one row for each entry
export const brokerEntries: readonly LayoutEntry[] = [
  ['lock', 'broker/storage', false, 'yes', 'Held while a broker or an offline command runs.'],
  ['identity.json', 'broker/storage', true, 'no', 'The node, cluster, voters and feature level, the id and epoch of the disk, and the last recovery.'],
  ['inventory', 'broker/storage', true, 'no', 'Which replicas have synced a log or stored a vote. Without their files they are lost, not new.'],
  ['released', 'broker/storage', true, 'no', 'The last deleted replica of each partition, in case restored metadata places it here again.'],
  ['returned', 'broker/storage', true, 'no', 'The replicas that have come back with a former disk, and have not met a leader since.'],
  ['in-doubt', 'broker/storage', true, 'no', 'The replicas whose start has truncated a doubtful tail, and that have not caught up with a leader since.'],
  ['diverged-<replica>', 'broker/storage', true, 'no', 'The epoch from which a diverged replica votes while it copies the log again.'],
  ['accept-loss-<topic id>-<index>', 'an operator', false, 'yes', 'Lets a replica continue without what it has lost. The next start acts on it and removes it.'],
  ['clock', 'broker/clocks', true, 'yes', 'The time when the broker last ran, by which it notices a jump of the clock.'],
  ['scrub', 'broker/partitions', false, 'yes', 'How far the scrubber has come, so that it continues there after a restart.'],
  ['probe', 'broker/health', false, 'yes', 'Written to test an idle disk: whether it is still slow, or works while that of another broker hangs. Its content has no meaning.'],
  ['reserve/<number>', 'broker/storage', false, 'yes', 'Holds disk space for the writes that free a full disk. Its content has no meaning.'],
  ['spool/<number>', 'server', false, 'yes', 'A part of a request or response of a slow client, while memory is short. A start removes it.'],
  ['object-store', 'remote/stores', false, 'yes', 'The address of the object store that has last worked.'],
  ['wal/<generation>-<id>.wal', 'log/wal', true, 'no', 'The write-ahead log: copies of small writes to all partitions, until a checkpoint has synced their segments.'],
  ['wal-in-use/<generation>-<id>.wal', 'log/wal', true, 'no', 'An empty marker. The broker does not start without the file of this name in `wal/`.'],
  ['partitions/<replica>/', 'log', true, 'no', 'One replica. The metadata log is one of them.'],
  ['deleted/<replica>/', 'broker/storage', true, 'yes', 'A released replica, until the broker has removed its files.'],
  ['damaged/<replica>.<time>*/', 'broker', true, ifUnneeded, 'A replica, or the end of its log, that was set aside. A suffix may name the reason.'],
  ['orphans/<replica>.<time>/', 'broker/storage', true, ifUnneeded, 'A replica that the cluster does not know.'],
  ['fenced', 'broker/storage', true, 'no', 'The cluster was recovered without this broker, so it does not start.'],
  ['recovery.json', 'tools/recovery', true, 'no', '`cluster recover` or `cluster fork` was interrupted. The broker does not start until it is completed.'],
  ['restore.json', 'tools/backup', true, 'no', '`backup restore` was interrupted. The broker does not start until it is completed.'],
  ['original-replicas.json', 'tools/backup', true, 'yes', 'Where the partitions of a restored backup were, as input for a reassignment.'],
  ['forgotten/<replica>', 'releases below feature level 4', true, 'no', 'A replica under repair. The next start migrates it.'],
  ['brokers/lock', 'tools/cli/start', false, 'yes', 'Held while a host with several brokers runs.'],
  ['brokers/secret', 'tools/cli/start', false, 'yes', 'The secret of the peer ports of such a host, which is new at each start.'],
  ['brokers/<node id>.removed/', 'tools/cli/start', false, ifUnneeded, 'The data directory of a further broker that has left the cluster.'],
  ['brokers/<node id>/', 'tools/cli/start', true, 'no', 'The data directory of a further broker, with this same layout.'],
]

// biome-ignore format: one row for each entry
export const replicaEntries: readonly LayoutEntry[] = [
  ['<offset>.log', 'log/segment', true, 'no', 'A segment: record batches, as consumers get them.'],
  ['<offset>.index', 'log/segment', true, 'yes', 'The places of batches in the segment, by offset and time. It is sparse, and verified or rebuilt.'],
  ['<offset>.producers', 'log/state', true, 'no', 'The producer states at that offset, and the transactions that were aborted before it.'],
  ['<offset>-<epoch>.image', 'log/state', true, 'no', 'The state of a replicated machine, such as the controller or a coordinator.'],
  ['journal', 'log/state', true, 'no', 'Epoch starts, voters and log starts, and the manifest of a tiered partition.'],
  ['vote', 'replica', true, 'no', 'The epoch and the vote.'],
  ['barrier', 'log/state', true, 'no', 'How far the files are synced. Bad bytes after that point may be a torn write. Damage before it is repaired from other replicas, or by `lograft log repair`.'],
  ['watermark', 'replica', false, 'yes', 'How far the log was known to be committed.'],
  ['clean', 'log/state', false, 'yes', 'The log was closed or is idle, so the next start checks only sizes. Any change removes it.'],
  ['segments', 'log/state', false, 'yes', 'The sizes and times of the closed segments. Without it, a start after a crash reads the end of each.'],
  ['damaged-segments', 'log/damage', false, 'yes', 'The segments with damaged batches that await repair. Without it, the scrubber finds them again.'],
  ['compacted-offset', 'log/compaction', false, 'yes', 'How far the log is compacted. Without it, the log is compacted again.'],
  ['removal-offset', 'log/compaction', true, 'yes', 'How far tombstones may have been removed, by which a restored follower is recognized.'],
  ['marker-bytes', 'log/compaction', false, 'yes', 'How much of the compacted part consists of transaction markers. Without it, the next compaction comes later.'],
  ['<offset>-<end offset>.swap', 'log/compaction', true, 'no', 'A compacted segment that is about to replace others. The next start completes that.'],
  ['sync-failed', 'log', false, 'no', 'A sync has failed, so the next start writes again what it may have lost.'],
  ['salvaging', 'log/recovery', true, 'no', 'A repair is changing the log. An interrupted one is repeated.'],
  ['*.cut', 'log/recovery', true, ifUnneeded, 'A segment, or a part of one, that recovery or a repair has set aside.'],
  ['*.image.damaged', 'log/state', false, 'yes', 'A corrupt image, kept for examination.'],
  ['*.recovered', 'tools/recovery', true, 'yes', 'In a kept copy, the offsets that `log recover` has appended. Without it, they are appended again.'],
  ['cleaner-offset-checkpoint', 'the release of feature level 2', false, 'yes', 'How far that release has compacted the log.'],
]

// biome-ignore format: one row for each entry
export const entriesAnywhere: readonly LayoutEntry[] = [
  ['*.tmp', 'log/files', false, 'yes', 'A file that is incomplete until it is renamed.'],
  ['*.<number>.removed', 'io', false, 'yes', 'On Windows, a deleted file until its last handle is closed.'],
]
