/**
 * Keeps the records that a replica has and its leader lacks, after a majority was restored from older copies
 * (raft/restores.ts). They go to `damaged/`, and only an operator deletes them.
 */
import type { BrokerEvent } from '../../base/event.ts'
import type { Disk, World } from '../../io/world.ts'
import type { FilePool } from '../../log/files/file-pool.ts'
import { offsetName, segmentSuffixes } from '../../log/files/names.ts'
import { replaceWholeFile } from '../../log/files/whole-file.ts'
import type { Log } from '../../log/log.ts'
import type { Diverged } from '../../replica/diverged.ts'
import type { DataDirectory } from '../storage/data-directory.ts'

export interface LostHistoriesOptions {
  readonly world: Pick<World, 'disk' | 'clock'>
  readonly files: FilePool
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
const advice =
  'Read them with `lograft log dump --records`, and delete the directory when they are not needed ' +
  '(see "An older copy" in docs/recovery.md)'

export class LostHistories {
  readonly #options: LostHistoriesOptions
  /** The size of `damaged/` when this run first measured it, plus the logs that it has kept as a precaution since. */
  #keptBytes: number | undefined

  constructor(options: LostHistoriesOptions) {
    this.#options = options
  }

  /**
   * Makes a closed replica a stand-in, and moves its files aside. After a crash before the move, it opens with its old
   * files and diverges again.
   * @throws Faulted
   */
  async setAside({ name, title, directoryName }: StoredReplica, fault: Diverged): Promise<void> {
    const { world, dataDirectory, onEvent } = this.#options
    const { disk, clock } = world
    const { offset, endOffset, epoch, isCertain } = fault.log
    await dataDirectory.standings.change(directoryName, { type: 'diverged', epoch })
    const isKept = isCertain || this.#reserveSpace(fault.log.sizeBytes)
    const path = await dataDirectory.setAside(directoryName, clock.now())
    const outcome = isKept
      ? `The old files are kept in ${path}. ${advice}`
      : 'The old files are deleted, because damaged/ would outgrow half of the free disk space'
    const cause = isCertain
      ? 'A majority of its replicas has lost data, as in a restore from older copies, so'
      : 'If a majority of its replicas was restored from older copies meanwhile,'
    onEvent({
      level: isCertain ? 'error' : 'warn',
      event: 'partition.diverged',
      message:
        `${title} is copied again here, because ${fault.description}. ${cause} the leader may lack ` +
        `${describe(offset, endOffset)}. ${outcome}`,
      partition: name,
      ...(isKept && { path }),
      offset,
      endOffset,
    })
    if (!isKept) await disk.removeFolder(path)
  }

  /**
   * Returns whether a log that may not have diverged at all can be kept. Every replica of a broker that was offline for
   * long may be such a log, at every return, so `damaged/` may grow to only half of the free space for them.
   */
  #reserveSpace(bytes: number): boolean {
    const { world, dataDirectory } = this.#options
    this.#keptBytes ??= bytesUnder(world.disk, `${dataDirectory.path}/damaged`)
    if (this.#keptBytes + bytes > world.disk.freeBytes(dataDirectory.path) / 2) return false
    this.#keptBytes += bytes
    return true
  }

  /** Like `#reserveSpace`, for a closed replica. @throws Faulted */
  reserveSpaceFor(directoryName: string): boolean {
    const { world, dataDirectory } = this.#options
    return this.#reserveSpace(bytesUnder(world.disk, dataDirectory.partitionDirectory(directoryName)))
  }

  /** Copies the records [offset, endOffset) of an open log into one segment file, durably. @throws Faulted, Refused */
  async keepTail(
    { name, title, directoryName }: StoredReplica,
    log: Log,
    offset: number,
    endOffset: number,
  ): Promise<void> {
    const { world, files, dataDirectory, onEvent } = this.#options
    const { disk, clock } = world
    const parent = `${dataDirectory.path}/damaged`
    const path = `${parent}/${directoryName}.${clock.now()}.tail`
    disk.mkdir(path)
    try {
      await replaceWholeFile(
        { disk, files },
        `${path}/${offsetName(offset, segmentSuffixes.batches)}`,
        async (file) => {
          for (let next = offset, size = 0; next < endOffset; ) {
            const read = await log.read(next, { boundOffset: endOffset, maxBytes: readBytes, minOne: true })
            if (read.bytes === 0) break
            file.write(read.batches, size)
            size += read.bytes
            next = read.nextOffset
          }
        },
      )
      for (const directory of [path, parent, dataDirectory.path]) await disk.syncFolder(directory)
    } catch (error) {
      await disk.removeFolder(path)
      throw error
    }
    onEvent({
      level: 'warn',
      event: 'partition.tail.kept',
      message:
        `${title} is truncated here, because its leader lacks ${describe(offset, endOffset)}. They can have been ` +
        'acknowledged with acks=all only if a majority of the replicas has lost data, as in a restore from older ' +
        `copies. They are kept in ${path}. ${advice}`,
      partition: name,
      path,
      offset,
      endOffset,
    })
  }
}

/** @throws Faulted */
function bytesUnder(disk: Disk, path: string): number {
  const { size = 0, isFolder = false } = disk.stat(path) ?? {}
  return isFolder ? disk.list(path).reduce((sum, name) => sum + bytesUnder(disk, `${path}/${name}`), 0) : size
}

function describe(offset: number, endOffset: number): string {
  return offset < endOffset
    ? `the records at offsets ${offset} to ${endOffset - 1}`
    : 'some of its changes, but none of its records'
}
