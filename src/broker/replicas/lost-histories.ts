/**
 * Keeps the records that a replica has and its leader lacks, as after a majority was restored from older copies
 * (raft/restores.ts). They become kept copies (storage/kept-copies.ts).
 */
import { sizeOf } from '../../base/bytes.ts'
import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { World, WritePurpose } from '../../io/world.ts'
import type { FilePool } from '../../log/files/file-pool.ts'
import { offsetName, segmentSuffixes } from '../../log/files/names.ts'
import { replaceWholeFile } from '../../log/files/whole-file.ts'
import type { Log } from '../../log/log.ts'
import type { TailSegment } from '../../log/recovery/tail-segments.ts'
import type { SharedSpace } from '../../log/shared-space.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import type { Diverged } from '../../replica/diverged.ts'
import { clusterLogName, isInternalTopic } from '../partitions/internal-topics.ts'
import type { DataDirectory } from '../storage/data-directory.ts'
import { keptPath, recoveryAdvice } from '../storage/kept-copies.ts'

export interface LostHistoriesOptions {
  readonly world: Pick<World, 'disk' | 'clock'>
  readonly files: FilePool
  readonly space: Pick<SharedSpace, 'allowance'>
  readonly dataDirectory: DataDirectory
  readonly onEvent: (event: BrokerEvent) => void
}

export interface StoredReplica {
  /** The name of the quorum (`keyOf`). */
  readonly name: string
  /** Its name in messages. */
  readonly title: string
  readonly directoryName: string
}

const readBytes = 1_048_576

/** The limit for all copies in doubt together. It is 0 before the disk refuses records. @throws Faulted */
export function doubtBytesMax({ world, space, dataDirectory }: LostHistoriesOptions): number {
  return Math.max(0, Math.min(space.allowance('optional'), world.disk.freeBytes(dataDirectory.path)) / 2)
}

/**
 * Makes a closed replica a stand-in, and moves its files aside. After a crash before the move, it opens with its old
 * files and diverges again.
 * @throws Faulted
 */
export async function setAsideDiverged(
  { world, dataDirectory, onEvent }: LostHistoriesOptions,
  { name: partition, title, directoryName }: StoredReplica,
  fault: Diverged,
): Promise<void> {
  const { offset, endOffset, epoch, isConflict } = fault.log
  // A log that has never had a record has lost none.
  const isLoss = isConflict && endOffset > 0
  await dataDirectory.standings.change(directoryName, { type: 'diverged', epoch })
  const path = await dataDirectory.setAside(directoryName, world.clock.now(), isLoss ? 'loss' : 'unchecked')
  const outcome = `${title} is copied again here, because ${fault.description}`
  if (!isLoss) return onEvent({ level: 'info', event: 'partition.outdated', message: outcome, partition })
  const message =
    `${outcome}. A majority of its replicas has lost data, as in a restore from older copies, so the leader may lack ` +
    `${describeOffsets(offset, endOffset)}. The old files are kept: ${adviceFor(partition, title, path)}`
  onEvent({ level: 'error', event: 'partition.diverged', message, partition, path, offset, endOffset })
}

/** Copies the records [offset, endOffset) of an open log, which its leader is about to truncate. */
export async function keepTail(
  options: LostHistoriesOptions,
  { name: partition, title, directoryName }: StoredReplica,
  log: Log,
  offset: number,
  endOffset: number,
): Promise<void> {
  const tail = { directoryName, reason: 'tail', purpose: 'optional' } as const
  async function* readTail(): AsyncGenerator<readonly Buffer[]> {
    let bytesLeft = doubtBytesMax(options)
    for (let next = offset; next < endOffset;) {
      const read = await log.read(next, { boundOffset: endOffset, maxBytes: readBytes, minOne: true })
      if (read.bytes === 0) break
      bytesLeft -= read.bytes
      if (bytesLeft < 0) throw new Faulted('disk', 'there is too little disk space')
      yield read.batches
      next = read.nextOffset
    }
  }
  const copy = await storeTail(options, tail, [{ baseOffset: offset, read: readTail }]).catch(
    (error: unknown) => {
      // The leader's records replace these, and the replica must be able to follow it on a full disk.
      if (error instanceof Faulted || error instanceof Refused) return error
      throw error
    },
  )
  const outcome =
    typeof copy === 'string'
      ? `In that case, ${adviceFor(partition, title, copy)}`
      : `No copy is kept: ${copy.message}`
  options.onEvent({
    level: 'info',
    event: 'partition.tail.kept',
    message:
      `${title} is truncated here, because its leader lacks ${describeOffsets(offset, endOffset)}. They were not ` +
      `acknowledged with acks=all, unless a majority of the replicas was restored from older copies. ${outcome}`,
    partition,
    offset,
    endOffset,
    ...(typeof copy === 'string' && { path: copy }),
  })
}

export type TailStorage = Omit<LostHistoriesOptions, 'space'>

interface TailCopy {
  readonly directoryName: string
  readonly reason: 'tail' | 'torn'
  readonly purpose: WritePurpose
}

/** Stores the end of a log as a kept copy, durably, and returns its path. @throws Faulted */
export async function storeTail(
  options: TailStorage,
  { directoryName, reason, purpose }: TailCopy,
  segments: readonly TailSegment[],
): Promise<string> {
  const { world, files, dataDirectory } = options
  const { disk, clock } = world
  const path = keptPath(dataDirectory.path, { name: directoryName, keptAtMs: clock.now(), reason })
  try {
    disk.mkdir(path, purpose)
    for (const segment of segments)
      await replaceWholeFile(
        { disk, files },
        `${path}/${offsetName(segment.baseOffset, segmentSuffixes.batches)}`,
        async (file) => {
          let size = 0
          for await (const buffers of segment.read()) {
            file.write(buffers, size)
            size += sizeOf(buffers)
          }
        },
        purpose,
      )
    for (const directory of [path, `${dataDirectory.path}/damaged`, dataDirectory.path])
      await disk.syncFolder(directory)
    return path
  } catch (error) {
    await Promise.allSettled([disk.removeFolder(path)])
    throw error
  } finally {
    dataDirectory.onKept(path)
  }
}

/** @param title ends in the partition's index, unless it is that of the metadata log */
export function adviceFor(name: string, title: string, path: string): string {
  const topic = title.replace(/-\d+$/, '')
  if (name !== clusterLogName && !isInternalTopic(topic) && topic !== schemasTopicName)
    return recoveryAdvice(path)
  return `repeat the lost changes, because an internal log cannot be merged, and delete ${path} with \`lograft log discard\``
}

export function describeOffsets(offset: number, endOffset: number): string {
  return offset < endOffset
    ? `the records at offsets ${offset} to ${endOffset - 1}`
    : 'some of its changes, but none of its records'
}
