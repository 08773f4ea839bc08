/** The headers by which a table with snapshots tells readers which code has written an event. */
import {
  defaultName,
  parseSeriesLabel,
  type SeriesId,
  seriesLabel,
} from '../../src/protocol/snapshot-series.ts'
import type { RecordHeader } from '../../src/records/record.ts'
import type { RecordView } from '../../src/records/records.ts'
import type { TableModel } from './table-model.ts'

/** In stored events of clients that knew no names: the version of the default name. It stands in for `writerHeader`. */
const versionHeader = 'lograft.table.version'
/** On the first record of an append: NAME/VERSION. */
const writerHeader = 'lograft.table.writer'
/** On an event: the NAME/VERSION that `minVersion` has declared for it. */
const needsHeader = 'lograft.table.needs'

export type WriterHeaders = Readonly<Record<string, string>>

export const appendHeaders = (writer: SeriesId): WriterHeaders => ({ [writerHeader]: seriesLabel(writer) })

export const eventHeaders = (needed: SeriesId): WriterHeaders => ({ [needsHeader]: seriesLabel(needed) })

/**
 * The oldest code that may apply an event; null if its writer has not declared any. A producer may repeat the header for
 * several names, so this is the highest version of the reader's `name`, or else of any other.
 */
export function neededBy(headers: readonly RecordHeader[], name: string): SeriesId | null {
  let own: SeriesId | null = null
  let other: SeriesId | null = null
  for (const { key, value } of headers) {
    const id = key === needsHeader ? seriesOf(value?.toString()) : null
    if (id?.name === name) own = laterOf(own, id)
    else if (id !== null) other = laterOf(other, id)
  }
  return own ?? other
}

function laterOf(one: SeriesId | null, other: SeriesId): SeriesId {
  return one !== null && one.version >= other.version ? one : other
}

/** What a partition's events have told about their writers. */
export class EventWriters {
  /** The highest version of the reader's name. */
  highestVersion = 0
  /** The offset of the last event that the reader's name has not written, and that declares no version of that name. */
  lastForeign = -1

  /**
   * Notes a batch, and returns for each event the version of the reader's name that it needs. An event without a
   * declaration needs the version that has written it, because nothing says that an earlier one reads it correctly.
   */
  note(records: readonly RecordView[], { settings: { name, snapshot }, warn }: TableModel): number[] {
    let writer: SeriesId | null = null
    return records.map(({ headers, offset }) => {
      const needed = neededBy(headers, name)
      if (needed === null && textOf(headers, needsHeader) !== undefined)
        warn(
          `it ignores a header ${needsHeader} whose value is not NAME/VERSION. For several names, repeat the header`,
        )
      // A copy of a topic has different batches, so any record may name a writer.
      writer = writerOf(headers) ?? writer
      if (writer?.name === name) this.highestVersion = Math.max(this.highestVersion, writer.version)
      else if (needed?.name !== name) this.lastForeign = offset
      if (needed?.name === name) return needed.version
      // A table without snapshots has no versions, so it is not the writer's earlier code.
      return snapshot !== undefined && writer?.name === name ? writer.version : 0
    })
  }
}

function writerOf(headers: readonly RecordHeader[]): SeriesId | null {
  const version = textOf(headers, versionHeader)
  return seriesOf(textOf(headers, writerHeader) ?? (version && `${defaultName}/${version}`))
}

function seriesOf(label: string | undefined): SeriesId | null {
  const id = label === undefined ? null : parseSeriesLabel(label)
  return id?.version === undefined ? null : { name: id.name, version: id.version }
}

function textOf(headers: readonly RecordHeader[], name: string): string | undefined {
  for (const { key, value } of headers) if (key === name) return value?.toString()
  return undefined
}
