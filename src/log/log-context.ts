import type { BufferPool } from '../base/buffer-pool.ts'
import type { Clock, Disk, Random, WritePurpose } from '../io/world.ts'
import type { OnLogEvent } from './events.ts'
import type { FilePool } from './files/file-pool.ts'
import type { LogSettings } from './log.ts'
import type { PageCache } from './read/page-cache.ts'
import type { IndexCache } from './segment/index-cache.ts'
import type { SharedSpace } from './shared-space.ts'
import type { ProducerMemory } from './state/producer-memory.ts'
import type { WriteAheadLog } from './wal/write-ahead-log.ts'

/** Where the files of one log are. */
export interface LogFiles {
  readonly disk: Disk
  readonly files: FilePool
  /** The directory of the partition, which holds all files of the log. */
  readonly directory: string
}

/** What the parts of one log have in common. */
export interface LogContext extends LogFiles {
  readonly clock: Clock
  readonly buffers: BufferPool
  readonly pageCache: PageCache
  /** Seeds compaction's hashes of keys, to make them unpredictable. Without it they are the same in every process. */
  readonly random: Pick<Random, 'bytes'> | undefined
  /** Returns the current settings, which may change while the log is open. */
  readonly settings: () => LogSettings
  readonly onEvent: OnLogEvent
  /** See `OpenLogOptions.allowsPlaceholder`. */
  readonly allowsPlaceholder?: boolean | undefined
  /** See `OpenLogOptions.listsSegments`. */
  readonly listsSegments?: (() => boolean) | undefined
  /** See `OpenLogOptions.allowsHoles`. */
  readonly allowsHoles?: boolean | undefined
  /** See `OpenLogOptions.isReplicated`. */
  readonly isReplicated?: boolean | undefined
  /** The broker's free disk space. Without it the disk is assumed to have space. */
  readonly space?: SharedSpace | undefined
  /** The purpose for which batches are written. */
  readonly purpose: WritePurpose
  /** The broker's limit for producer states. Without it only `producersMax` bounds them. */
  readonly producerMemory?: ProducerMemory | undefined
  /** The broker's limit for indexes. Without it they stay in memory once they are read. */
  readonly indexCache?: IndexCache | undefined
  /** The broker's write-ahead log. Without it every write needs a sync of its segment. */
  readonly wal?: WriteAheadLog | undefined
}
