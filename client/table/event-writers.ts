/** The headers by which a table with snapshots tells readers which code has written an event. */
import {
  defaultName,
  parseSeriesLabel,
  type SeriesId,
  seriesLabel,
} from '../../src/protocol/snapshot-series.ts'
import type { RecordHeader } from '../../src/records/record.ts'
import type { RecordView } from '../../src/records/records.ts'
import type { TableSettings } from './table-settings.ts'

/** On the first record of an append: the version of an unnamed table. Clients that know no names use only this one. */
const versionHeader = 'lograft.table.version'
/** On the first record of an append: NAME/VERSION. */
const writerHeader = 'lograft.table.writer'
/** On an event: the NAME/VERSION that `minVersion` has declared for it. */
const needsHeader = 'lograft.table.needs'
/** On an event that an earlier version is right to ignore. Clients that know no `minVersion` use only this one. */
const noEffectHeader = 'lograft.table.no.effect'

export type WriterHeaders = Readonly<Record<string, string>>

export function appendHeaders(id: SeriesId): WriterHeaders {
  return {
    ...(id.name === defaultName && { [versionHeader]: `${id.version}` }),
    [writerHeader]: seriesLabel(id),
  }
}

/** With the option `minVersion`, only the declaration counts, and not whether the event has changed the state. */
export function eventHeaders(
  { name, version, snapshot }: TableSettings,
  minVersion: number | undefined,
  hasEffect: boolean,
): WriterHeaders | undefined {
  const mayBeIgnored =
    version > 1 && (snapshot?.minVersion === undefined ? !hasEffect : (minVersion ?? 0) <= 1)
  if (minVersion === undefined && !mayBeIgnored) return undefined
  return {
    ...(minVersion !== undefined && { [needsHeader]: seriesLabel({ name, version: minVersion }) }),
    ...(mayBeIgnored && { [noEffectHeader]: '' }),
  }
}

/** The oldest code that may apply an event; null if its writer has not declared any. */
export function neededBy(headers: readonly RecordHeader[]): SeriesId | null {
  const label = textOf(headers, needsHeader)
  const needed = label === undefined ? null : parseSeriesLabel(label)
  return needed?.version === undefined ? null : { name: needed.name, version: needed.version }
}

/** Whether a producer has set the header of a declaration to something other than NAME/VERSION. */
export function isMisdeclared(headers: readonly RecordHeader[]): boolean {
  return textOf(headers, needsHeader) !== undefined && neededBy(headers) === null
}

export function hadEffect(headers: readonly RecordHeader[]): boolean {
  return textOf(headers, noEffectHeader) === undefined
}

/** A later version of the reader's name. */
export interface LaterWriter {
  readonly version: number
  /** False for a client that knows no names, about whose events `hadEffect` cannot tell. */
  readonly marksEffects: boolean
}

/** What a partition's events have told about their writers. */
export class EventWriters {
  /** The highest version of the reader's name. */
  highestVersion = 0
  /** Whether a client that knows no names, and so cannot hold the log itself, has written to the topic of a named reader. */
  hasUnnamed = false
  /** The offset of the last event that tells neither its writer nor the version that it needs. */
  lastUndeclared = -1

  /** Notes a batch, and returns the writer of its first record if that is a later version of the reader. */
  note(records: readonly RecordView[], reader: SeriesId): LaterWriter | null {
    const isSigned = records.some(
      ({ headers }) => textOf(headers, writerHeader) ?? textOf(headers, versionHeader),
    )
    const undeclared = isSigned ? undefined : records.findLast(({ headers }) => neededBy(headers) === null)
    this.lastUndeclared = undeclared?.offset ?? this.lastUndeclared
    // A copy of a topic has different batches, so any record may name a writer.
    return records.map(({ headers }) => this.#noteWriter(headers, reader))[0] ?? null
  }

  #noteWriter(headers: readonly RecordHeader[], reader: SeriesId): LaterWriter | null {
    const [label, unnamedVersion] = [textOf(headers, writerHeader), textOf(headers, versionHeader)]
    if (label === undefined && unnamedVersion === undefined) return null
    const { name, version = 0 } = parseSeriesLabel(label ?? `${defaultName}/${unnamedVersion}`) ?? {}
    if (name !== reader.name) {
      this.hasUnnamed ||= name !== undefined && label === undefined
      return null
    }
    this.highestVersion = Math.max(this.highestVersion, version)
    if (version <= reader.version) return null
    return { version, marksEffects: label !== undefined }
  }
}

function textOf(headers: readonly RecordHeader[], name: string): string | undefined {
  return headers.find(({ key }) => key === name)?.value?.toString()
}
