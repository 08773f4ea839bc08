/**
 * The file `clean` says that the files of a log are durable and as described here, so the next opening checks only
 * their sizes. It is written when a log is closed or has been idle for a while, and the next change deletes it. Kafka's
 * counterpart is `.kafka_cleanshutdown`.
 *
 * The marker is not synced, so that a broker with thousands of logs stops in time. Everything it describes is
 * durable before it is written, and a power loss that destroys it only makes the next opening check the log.
 * A deleted marker that comes back after a power loss does no harm either. If all sizes are as before, then
 * either nothing else of the change has survived, or batches were truncated and replaced by others; and a
 * truncation syncs the directory, and with it the deletion, before it changes a file.
 *
 * The producer states are part of the marker, because a snapshot file (producer-snapshots.ts) would have to
 * be synced.
 *
 *     uint32 crc32c of the rest, uint8 version, int64 end offset, int64 end position, int64 control log bytes,
 *     uint32 count, segments: int64 base, int64 end, int64 bytes, int64 max timestamp,
 *                             int64 first append ms, int64 last append ms,
 *     producers and aborted transactions at the end, see producer-snapshots.ts
 */

import { Writer } from '../../base/writer.ts'
import { cleanName } from '../files/names.ts'
import { overwriteFile } from '../files/whole-file.ts'
import type { LogContext } from '../log-context.ts'
import type { SegmentSummary } from '../segment/summary.ts'
import {
  decodeAborted,
  decodeChecked,
  decodeList,
  decodeProducer,
  encodeAborted,
  encodeProducers,
  withChecksum,
} from './producer-snapshots.ts'
import type { ProducerEntry } from './producers.ts'
import type { AbortedTransactions } from './transactions.ts'

const version = 2

export interface CleanState {
  /** The end of the log. */
  readonly offset: number
  readonly position: number
  readonly controlLogBytes: number
  readonly segments: readonly CleanSegment[]
  /** The producer states at the end of the log. */
  readonly producers: readonly ProducerEntry[]
  readonly aborted: AbortedTransactions
}

export type CleanSegment = SegmentSummary & { readonly firstAppendMs: number }

/** Removes and writes the clean marker of one open log. */
export class CleanMarker {
  readonly #context: LogContext
  readonly #onRemoved: () => void
  /** Whether the marker is there, so that nothing has changed since it was written. */
  exists: boolean

  /** @param onRemoved requests a sync of the log's directory */
  constructor(context: LogContext, onRemoved: () => void, exists: boolean) {
    this.#context = context
    this.#onRemoved = onRemoved
    this.exists = exists
  }

  /** Removes the marker. Call it before each change of a file, so that the opening after a crash checks the log. */
  remove(): void {
    if (!this.exists) return
    this.exists = false
    this.#onRemoved()
    this.#context.disk.remove(`${this.#context.directory}/${cleanName}`)
  }

  /**
   * Writes the file that marks the log as cleanly closed, without syncing that file. All other files of the log must
   * already be synced.
   * @throws Faulted if the file cannot be written
   */
  write(state: CleanState): void {
    this.exists = true
    try {
      overwriteFile(this.#context, `${this.#context.directory}/${cleanName}`, encode(state))
    } catch (error) {
      // On a hung disk, the failed write may still complete.
      this.remove()
      throw error
    }
  }
}

function encode(state: CleanState): Buffer[] {
  const writer = new Writer()
  writer.int8(version)
  writer.int64(state.offset)
  writer.int64(state.position)
  writer.int64(state.controlLogBytes)
  writer.uint32(state.segments.length)
  for (const segment of state.segments) {
    writer.int64(segment.baseOffset)
    writer.int64(segment.endOffset)
    writer.int64(segment.bytes)
    writer.nearest64(segment.maxTimestamp)
    writer.nearest64(Math.round(segment.firstAppendMs))
    writer.nearest64(Math.round(segment.lastAppendMs))
  }
  encodeProducers(writer, state.producers)
  encodeAborted(writer, state.aborted)
  return withChecksum(writer.finish())
}

/** Returns null if the marker is damaged or of an unknown version. The log is then checked. */
export function decodeCleanMarker(bytes: Buffer): CleanState | null {
  return decodeChecked(bytes, version, (reader) => {
    const offset = reader.int64('end offset')
    const position = reader.int64('end position')
    const controlLogBytes = reader.int64('journal bytes')
    const segments = decodeList(reader, () => ({
      baseOffset: reader.int64('base offset'),
      endOffset: reader.int64('end offset'),
      bytes: reader.int64('bytes'),
      maxTimestamp: reader.nearest64('max timestamp'),
      firstAppendMs: reader.nearest64('first append'),
      lastAppendMs: reader.nearest64('last append'),
    }))
    const producers = decodeList(reader, decodeProducer)
    return { offset, position, controlLogBytes, segments, producers, aborted: decodeAborted(reader) }
  })
}
