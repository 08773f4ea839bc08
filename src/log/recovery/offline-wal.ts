/**
 * The write-ahead logs behind the segments that an offline command reads. After a crash, and while a broker runs, the
 * newest records of a partition are only there. It changes nothing and takes no lock.
 */

import { Faulted } from '../../base/errors.ts'
import { basename, dirname } from '../../io/paths.ts'
import type { Disk } from '../../io/world.ts'
import { FilePool } from '../files/file-pool.ts'
import * as names from '../files/names.ts'
import type { LogFiles } from '../log-context.ts'
import { isDamage } from '../segment/segment.ts'
import type { ControlEntries } from '../state/control-entries.ts'
import { ControlLog } from '../state/control-log.ts'
import { continuationOf, type LogEnd } from '../wal/replay.ts'
import type { WalBatch } from '../wal/stored-records.ts'
import { runsOnlyInWal } from '../wal/stranded-runs.ts'
import { WalFiles } from '../wal/wal-files.ts'

const filesOpenMax = 16
/** The directories to which a broker moves a log that it has completed from its write-ahead log, or no longer needs. */
export const finalParents = ['damaged', 'orphans', 'deleted']

export interface OfflineWalOptions {
  readonly disk: Disk
  /** Returns the absolute form of a user's path, such as `.`, from which the data directory is derived. */
  readonly resolve?: ((path: string) => string) | undefined
}

/**
 * Yields the batches that a start would replay after the given last batch of a segment. Returns 'flushed' if a running
 * broker has moved some of them to the segment meanwhile, so that the caller has to continue there. @throws Faulted
 */
export type OfflineTail = (last: SegmentEnd) => AsyncGenerator<WalBatch, 'complete' | 'flushed', void>

type SegmentEnd = Omit<LogEnd, 'position'>

export class OfflineWal {
  /** Why a write-ahead log could not be read, by its data directory. */
  readonly faults = new Map<string, Faulted>()
  readonly #disk: Disk
  readonly #resolve: (path: string) => string
  readonly #files: FilePool
  readonly #opened = new Map<string, WalFiles | null>()

  constructor({ disk, resolve = (path) => path }: OfflineWalOptions) {
    this.#disk = disk
    this.#resolve = resolve
    this.#files = new FilePool({ disk, openMax: filesOpenMax })
  }

  /** Scans the write-ahead log of a data directory, once. Resolves with null if it has a fault. */
  async open(dataDir: string): Promise<WalFiles | null> {
    const key = this.#resolve(dataDir)
    if (!this.#opened.has(key)) {
      const opening = WalFiles.open({ disk: this.#disk, files: this.#files, dataDir })
      const walFiles = await opening.catch((error: unknown) => {
        if (!(error instanceof Faulted)) throw error
        this.faults.set(dataDir, error)
        return null
      })
      this.#opened.set(key, walFiles)
    }
    return this.#opened.get(key) ?? null
  }

  /** What the write-ahead log has of the log in `directory`; null for nothing. */
  async tailOf(directory: string): Promise<OfflineTail | null> {
    const dataDir = this.#dataDirOf(directory)
    const walFiles = dataDir === null ? null : await this.open(dataDir)
    const name = basename(this.#resolve(directory))
    if (walFiles?.isHeldBy(name) !== true) return null
    const log = { disk: this.#disk, files: this.#files, directory }
    return (last) => batchesAfter(last, log, walFiles, name)
  }

  /** Whether a start would find batches after a gap at `end`. @throws Faulted */
  async hasStranded(directory: string, controlEntries: ControlEntries, end: number): Promise<boolean> {
    const dataDir = this.#dataDirOf(directory)
    const walFiles = dataDir === null ? null : await this.open(dataDir)
    if (walFiles === null) return false
    try {
      const written = await walFiles.recordsOf(basename(this.#resolve(directory)))
      return runsOnlyInWal(written, controlEntries, end).length > 0
    } catch (error) {
      if (error instanceof Faulted && walFiles.forgetFreed()) return false
      throw error
    }
  }

  /** Whether `directory` has a log that was not closed cleanly, and was then taken away from its write-ahead log. */
  isSeparated(directory: string): boolean {
    const has = (path: string): boolean => this.#disk.stat(path) !== null
    if (!has(`${directory}/${names.journalName}`) || has(`${directory}/${names.cleanName}`)) return false
    if (finalParents.includes(basename(dirname(this.#resolve(directory))))) return false
    const dataDir = this.#dataDirOf(directory)
    return dataDir === null || !(has(`${dataDir}/wal`) || has(`${dataDir}/identity.json`))
  }

  close(): void {
    for (const walFiles of this.#opened.values()) walFiles?.closeFiles()
  }

  #dataDirOf(directory: string): string | null {
    const parent = dirname(this.#resolve(directory))
    return basename(parent) === 'partitions' ? dirname(parent) : null
  }
}

async function* batchesAfter(
  last: SegmentEnd,
  log: LogFiles,
  walFiles: WalFiles,
  name: string,
): ReturnType<OfflineTail> {
  try {
    for (const chunk of continuationOf(logEndAt(last, log), await walFiles.recordsOf(name))) {
      if (walFiles.forgetFreed()) return 'flushed'
      yield* chunk
    }
  } catch (error) {
    if (error instanceof Faulted && walFiles.forgetFreed()) return 'flushed'
    throw error
  }
  return walFiles.forgetFreed() ? 'flushed' : 'complete'
}

/**
 * Completes the log end `last` with its Raft log index (`position`) and leader epoch. Both come from the file that
 * holds the Raft entries that are not records. If that file is missing or damaged, `position` is null.
 */
function logEndAt(last: SegmentEnd, log: LogFiles): LogEnd {
  try {
    const { bytes, controlEntries } = ControlLog.load(log)
    if (bytes > 0)
      return {
        ...last,
        position: controlEntries.positionOf(last.offset),
        epoch: controlEntries.epochAt(last.offset),
      }
  } catch (error) {
    if (!isDamage(error)) throw error
  }
  return { ...last, position: null }
}
