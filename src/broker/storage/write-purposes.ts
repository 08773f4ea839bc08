/**
 * The broker reserves some disk space for use on a full disk (reserve.ts). Only writes that help to free space may use
 * the reserved space. Each write has a purpose (a key of `keptShares`), which decides how much the write may use.
 *
 *     way to free space                  the purposes of its writes, on the leader and on followers
 *     retention, DeleteRecords           control (the new log start offset, and the producer states at that offset)
 *     changing configs                   metadata
 *     uploading a topic's snapshot       upload, then snapshot; control (the log start offset)
 *     removing an abandoned upload       snapshot (a copy of the complete snapshots); control (the log start offset)
 *     compaction                         rewrite (the records that stay); control (rolling and replacing segments)
 *     deleting a part of a segment       rewrite (the records that stay); control (rolling and replacing segments)
 *     finishing the jobs of a queue      coordinator (acknowledgements)
 *     advancing a group that pins a log  coordinator (offset commits)
 *     ending a transaction               coordinator; accepted (the markers, for which retention and compaction wait)
 *     shortening a state machine's log   rewrite (a Raft snapshot); control (the log start offset)
 *     moving segments to object storage  control (the list of uploaded objects, and the local log start offset)
 *     deleting a topic                   metadata; control (the broker's list of replicas, the move to deleted/)
 *     moving a replica away              metadata; control (the voters, the list of replicas, the move to deleted/)
 *     all of these                       control (Raft votes, an epoch's first entry); accepted (earlier records)
 */
import { cleanedSuffix, imageSuffix, segmentSuffixes, temporarySuffix } from '../../log/files/names.ts'

/**
 * The broker reserves some disk space for use on a full disk. For each purpose of a write, this is the fraction of that
 * space that the write must leave unused: 1 means that it may use none. The purposes near the top get the least,
 * because clients can repeat those writes without ever freeing space.
 */
export const keptShares = {
  /** New records and replicas, and files that a broker can do without, such as the write-ahead log. */
  data: 1,
  /** Records that a leader has already accepted. They must be written before any later entry can be committed. */
  accepted: 1 / 2,
  /**
   * The first write for a new group or transactional id. It may use some reserved disk space, because a new group may
   * free space by finishing a queue's jobs. It may use less than other coordinator writes, because its data is kept for
   * days.
   */
  registration: 7 / 16,
  /** The records of a snapshot that a client uploads: the chunks, and the final record that describes the snapshot. */
  upload: 3 / 8,
  /**
   * The records of an uploaded snapshot, once the leader has accepted them. Also the broker's own copy of a snapshot.
   */
  snapshot: 1 / 4,
  /** The state changes of the group and transaction coordinators. */
  coordinator: 3 / 16,
  /** A file that replaces larger files: a compacted segment, or the Raft snapshot of a state machine. */
  rewrite: 1 / 8,
  /** The controller's changes to the cluster metadata. */
  metadata: 1 / 16,
  /**
   * Small bookkeeping files: Raft votes, Raft entries that are not records, producer states, and the broker's list of
   * its replicas.
   */
  control: 0,
} as const

export type WritePurpose = keyof typeof keptShares

/** The kind of data that a log holds. */
export type LogKind = 'records' | 'snapshots' | 'coordinator' | 'metadata'

/** Returns the kind of a replica's log by the name of its directory. */
export type LogKinds = (directoryName: string) => LogKind

/**
 * Maps each kind of log to the purposes of its writes. The purpose decides how much reserved disk space a write may
 * use.
 * - `create`: creating a replica.
 * - `produce`: accepting a batch from a producer.
 * - `append`: writing a batch that the leader has already accepted.
 */
export const purposesOfLogs: Readonly<
  Record<LogKind, Record<'create' | 'produce' | 'append', WritePurpose>>
> = {
  records: { create: 'data', produce: 'data', append: 'accepted' },
  snapshots: { create: 'data', produce: 'upload', append: 'snapshot' },
  // A cluster's first consumer needs the coordinator's topic. So the topic's replicas may be created even on a full
  // disk, in the space that the broker has reserved.
  coordinator: { create: 'coordinator', produce: 'data', append: 'coordinator' },
  metadata: { create: 'metadata', produce: 'data', append: 'metadata' },
}

/**
 * Returns the purpose of a write to `path`, which decides how much reserved disk space the write may use.
 * @param path relative to the data directory
 */
export function purposeOfPath(path: string, logKinds: LogKinds): WritePurpose {
  const [top, replica, file] = path.split('/')
  if (replica === undefined || top === 'deleted') return 'control'
  if (top !== 'partitions') return 'data'
  const { create, append } = purposesOfLogs[logKinds(replica)]
  if (file === undefined) return create
  if (file.endsWith(segmentSuffixes.batches)) return append
  return file.endsWith(cleanedSuffix) || file.endsWith(imageSuffix + temporarySuffix) ? 'rewrite' : 'control'
}
