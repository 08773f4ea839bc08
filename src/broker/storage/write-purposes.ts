/**
 * A write either adds data or helps to free it, and only the second kind may use the reserve (reserve.ts). This file
 * declares which writes those are.
 *
 *     way to free space             what it writes, on the leader and on followers
 *     retention, DeleteRecords      control: the new log start, and the producer states there
 *     a change of configs           metadata
 *     a snapshot                    upload, then snapshot; control for the log start
 *     removing an abandoned upload  snapshot: a copy of the complete ones; control for the log start
 *     compaction                    rewrite: the records that stay; control for the roll and the swap
 *     trimming inside a segment     rewrite: the records above the log start; control for the roll and the swap
 *     finishing jobs of a queue     coordinator: acknowledgements
 *     a pinned group's progress     coordinator: offset commits
 *     ending a transaction          coordinator; accepted: its markers, for which retention and compaction wait
 *     trimming a machine's log      rewrite: an image; control for the log start
 *     tiering                       control: the manifest and the local log start
 *     deleting a topic              metadata; control: the inventory, and the move to deleted/
 *     moving a replica away         metadata; control: the voters, the inventory, and the move to deleted/
 *     all of these                  control: votes and the first entry of an epoch; accepted: the records before them
 */
import { cleanedSuffix, imageSuffix, segmentSuffixes, temporarySuffix } from '../../log/files/names.ts'

/**
 * The share of the reserve that each purpose has to leave. Clients can repeat the writes at the top of this list without
 * freeing anything, so each purpose leaves some space to the purposes below it.
 */
export const keptShares = {
  /** New records and replicas, and files that a broker can do without, such as the write-ahead log. */
  data: 1,
  /** Records that a leader has accepted. No later entry of their log can be committed before them. */
  accepted: 1 / 2,
  /** A new group or transactional id. The first group of a queue may free space, but such state stays for days. */
  registration: 7 / 16,
  /** The chunks and the description of a snapshot, when a client sends them. */
  upload: 3 / 8,
  /** The chunks and descriptions that a leader has accepted, and the broker's own copies of snapshots. */
  snapshot: 1 / 4,
  /** The changes of the coordinators of groups and transactions. */
  coordinator: 3 / 16,
  /** A file that replaces larger ones: a cleaned segment, or the image of a machine. */
  rewrite: 1 / 8,
  /** The changes of the controller. */
  metadata: 1 / 16,
  /** The small files of a replica and of the broker: control logs, hard states, producer states, the inventory. */
  control: 0,
} as const

export type WritePurpose = keyof typeof keptShares

/** What the batches of a log are. */
export type LogKind = 'records' | 'snapshots' | 'coordinator' | 'metadata'

/** Returns the kind of a replica's log by the name of its directory. */
export type LogKinds = (directoryName: string) => LogKind

/** The purpose of creating a replica, of a batch that a client produces to it, and of a batch that is in its log. */
export const purposesOfLogs: Readonly<
  Record<LogKind, Record<'create' | 'produce' | 'append', WritePurpose>>
> = {
  records: { create: 'data', produce: 'data', append: 'accepted' },
  snapshots: { create: 'data', produce: 'upload', append: 'snapshot' },
  // The first consumer of a cluster needs new replicas for its coordinator.
  coordinator: { create: 'coordinator', produce: 'data', append: 'coordinator' },
  metadata: { create: 'metadata', produce: 'data', append: 'metadata' },
}

/** The purpose of creating or writing a file or directory. @param path relative to the data directory */
export function purposeOfPath(path: string, logKinds: LogKinds): WritePurpose {
  const [top, replica, file] = path.split('/')
  if (replica === undefined || top === 'deleted') return 'control'
  if (top !== 'partitions') return 'data'
  const { create, append } = purposesOfLogs[logKinds(replica)]
  if (file === undefined) return create
  if (file.endsWith(segmentSuffixes.batches)) return append
  return file.endsWith(cleanedSuffix) || file.endsWith(imageSuffix + temporarySuffix) ? 'rewrite' : 'control'
}
