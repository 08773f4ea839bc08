import type { Clock, Disk } from '../io/world.ts'
import type { OnLogEvent } from './events.ts'
import type { FilePool } from './files/file-pool.ts'
import type { LogSettings } from './log.ts'
import type { SharedSpace } from './shared-space.ts'
import type { ProducerMemory } from './state/producer-memory.ts'
import type { WriteAheadLog } from './wal/write-ahead-log.ts'

/** What the parts of one log have in common. */
export interface LogContext {
  readonly disk: Disk
  readonly clock: Clock
  readonly files: FilePool
  /** The directory of the partition, which holds all files of the log. */
  readonly directory: string
  /** Returns the current settings, which may change while the log is open. */
  readonly settings: () => LogSettings
  readonly onEvent: OnLogEvent
  readonly appendTime?: (() => number) | undefined
  /** The broker's free disk space. Without it the disk is assumed to have space. */
  readonly space?: SharedSpace | undefined
  /** The broker's limit for producer states. Without it only `producersMax` bounds them. */
  readonly producerMemory?: ProducerMemory | undefined
  /** The broker's write-ahead log. Without it every write needs a sync of its segment. */
  readonly wal?: WriteAheadLog | undefined
}
