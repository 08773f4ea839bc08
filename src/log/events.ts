/** What a log reports to the operator. The names are stable, because alerts depend on them. */
import type { BrokerEvent } from '../base/event.ts'

export interface LogEvent extends BrokerEvent<LogEventName> {
  /** The log's directory. */
  readonly folder: string
}

export type LogEventName =
  /** Recovery has removed a partial write that a crash left in the unsynced end of the log. */
  | 'log.tail.cut'
  /** Recovery has renamed a segment without acknowledged records to `*.cut`, because it lies after a gap. */
  | 'log.segment.aside'
  /** An index did not match its segment and was rebuilt. */
  | 'log.index.rebuilt'
  /**
   * The file that records how far the log was synced is corrupt. Without that file, recovery cannot tell a corrupt
   * batch from a write that a crash has interrupted.
   */
  | 'log.barrier.damaged'
  /** An image is damaged and was renamed to `*.damaged`. */
  | 'log.image.damaged'
  /** The log was not closed cleanly, and was checked. */
  | 'log.recovered'
  /** Batches that were not in the segments after a crash were restored from the write-ahead log. */
  | 'log.replayed'
  /** The disk is full, or no descriptor is left: what is appended waits in memory. */
  | 'log.waiting'
  /** The writes that had waited for disk space or a descriptor have completed. */
  | 'log.resumed'
  /** A write or a sync has failed, so nothing more is written to the log. */
  | 'log.faulted'

export type OnLogEvent = (event: LogEvent) => void
