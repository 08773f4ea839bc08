/** The copies of all partitions while a backup is created. Checkpoints let an interrupted run continue. */
import { Faulted } from '../../../base/errors.ts'
import { keyOf } from '../../../broker/partitions/partition-table.ts'
import type { BackupDirectory } from '../format/backup-directory.ts'
import type { PartitionCopy } from '../format/documents.ts'
import { completed, isReusable } from './copy-rules.ts'
import { type CopierOptions, PartitionCopier } from './partition-copier.ts'
import { type LogDescription, logsOf, type SourcePartition } from './source.ts'

export interface LogCopiesOptions extends CopierOptions {
  readonly directory: Pick<BackupDirectory, 'writeObject' | 'writeCheckpoint'>
  readonly isFull: boolean
  /** Throws unless the disk has space for this many bytes. */
  checkFits(bytes: number): void
}

type Logs = ReadonlyMap<SourcePartition, LogDescription>

/** Each concurrent copy holds one chunk in memory. */
const concurrentCopies = 4
/** A checkpoint lists all chunks, so a large backup writes one less often. */
const chunksPerCheckpoint = (chunks: number): number => Math.max(4, chunks / 100)

const keyOfLog = ({ topicId, index }: Pick<SourcePartition, 'topicId' | 'index'>): string =>
  keyOf(topicId, index)

export class LogCopies {
  copiedBytes = 0
  readonly #options: LogCopiesOptions
  readonly #earlier: ReadonlyMap<string, PartitionCopy>
  readonly #copiers = new Map<string, PartitionCopier>()
  #chunksUntilCheckpoint = chunksPerCheckpoint(0)

  constructor(options: LogCopiesOptions, earlier: readonly PartitionCopy[]) {
    this.#options = options
    this.#earlier = new Map(earlier.map((copy) => [keyOfLog(copy), copy]))
  }

  /** Copies all logs up to their present ends. */
  async catchUp(): Promise<void> {
    const { source, progress, checkFits } = this.#options
    const logs = await source.retry('the logs of the cluster', () => this.#describeAll())
    const bytes = [...logs.values()].reduce((sum, log) => sum + log.remainingBytes, 0)
    checkFits(bytes)
    await progress.begin('copying', bytes)
    await this.#copy(logs)
  }

  /** The `remainingBytes` of each log are those that its copy lacks. */
  async #describeAll(): Promise<Logs> {
    const { source } = this.#options
    const copyOf = (partition: SourcePartition): PartitionCopy | undefined =>
      this.#copiers.get(keyOfLog(partition))?.copy ?? this.#earlier.get(keyOfLog(partition))
    const logs = await source.describe(logsOf(source.exported.state), (one) => copyOf(one)?.endOffset ?? 0)
    const startingOver = [...logs].flatMap(([partition, log]) => {
      const copy = copyOf(partition)
      return copy === undefined || isReusable(copy, log) ? [] : partition
    })
    return new Map([...logs, ...(await source.describe(startingOver))])
  }

  /**
   * Copies the logs up to a cut. A partition is `missed` when retention, compaction or a deletion has removed records
   * of the cut before they were copied, in favor of later ones that the cut lacks.
   */
  async complete(cut: Logs): Promise<{ copies: PartitionCopy[] } | { missed: SourcePartition }> {
    const before = new Map([...cut].map(([one, log]) => [one, this.#copierOf(one, log).disturbances]))
    await this.#copy(cut)
    const copies: PartitionCopy[] = []
    for (const [partition, log] of cut) {
      const { copy, disturbances } = this.#copierOf(partition, log)
      const isCovered = copy.startOffset <= log.startOffset && copy.endOffset === log.endOffset
      if (!isCovered || disturbances !== before.get(partition)) return { missed: partition }
      copies.push(completed(copy, log))
    }
    return { copies }
  }

  /** Tries to save a checkpoint. A disk error is ignored, so that it does not hide the error that ended the run. */
  async saveAfterFailure(): Promise<void> {
    try {
      if (this.copiedBytes > 0) await this.#saveCheckpoint()
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
    }
  }

  #copierOf(partition: SourcePartition, log: LogDescription): PartitionCopier {
    const key = keyOfLog(partition)
    const copier =
      this.#copiers.get(key) ?? new PartitionCopier(this.#options, partition, log, this.#earlier.get(key))
    this.#copiers.set(key, copier)
    return copier
  }

  async #copy(logs: Logs): Promise<void> {
    const queue = logs.entries()
    const errors: unknown[] = []
    const work = async (connection: number): Promise<void> => {
      for (const [partition, log] of queue) {
        const copier = this.#copierOf(partition, log)
        copier.update(log)
        for (;;) {
          if (errors.length > 0) return
          const bytes = await copier.copyChunk(log, connection)
          if (bytes === null) break
          this.copiedBytes += bytes
          if (--this.#chunksUntilCheckpoint <= 0) await this.#saveCheckpoint()
        }
      }
    }
    const workers = Array.from({ length: concurrentCopies }, (_, at) => work(at))
    await Promise.all(workers.map((worker) => worker.catch((error: unknown) => errors.push(error))))
    if (errors.length > 0) throw errors[0]
  }

  async #saveCheckpoint(): Promise<void> {
    const copies = new Map(this.#earlier)
    for (const [key, { copy }] of this.#copiers) copies.set(key, copy)
    const all = [...copies.values()]
    this.#chunksUntilCheckpoint = Number.POSITIVE_INFINITY
    await this.#options.directory.writeCheckpoint({ isFull: this.#options.isFull, partitions: all })
    this.#chunksUntilCheckpoint = chunksPerCheckpoint(
      all.reduce((sum, { chunks }) => sum + 1 + chunks.length, 0),
    )
  }
}
