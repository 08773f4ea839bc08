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

/** Whether an event without a declaration has changed its writer's state. */
export function hasUndeclaredEffect(headers: readonly RecordHeader[], name: string): boolean {
  return textOf(headers, noEffectHeader) === undefined && neededBy(headers, name) === null
}

/** What a partition's events have told about their writers. */
export class EventWriters {
  /** The highest version of the reader's name. */
  highestVersion = 0
  /** Whether a client that knows no names, and so cannot hold the log itself, has written to the topic of a named reader. */
  hasUnnamed = false
  /** The offset of the last event that the reader's name has not written, and that declares no version of that name. */
  lastForeign = -1

  /** Notes a batch. Returns the later version that has written it, if the reader must not ignore an undeclared effect. */
  note(records: readonly RecordView[], { settings, warn }: TableModel): number | null {
    const { name, version, snapshot, isStrict } = settings
    let writer: Writer | null = null
    for (const { headers, offset } of records) {
      const needed = neededBy(headers, name)
      if (needed === null && textOf(headers, needsHeader) !== undefined)
        warn(
          `it ignores a header ${needsHeader} whose value is not NAME/VERSION. For several names, repeat the header`,
        )
      // A copy of a topic has different batches, so any record may name a writer.
      writer = writerOf(headers) ?? writer
      if (writer?.name === name) this.highestVersion = Math.max(this.highestVersion, writer.version)
      else if (needed?.name !== name) this.lastForeign = offset
      this.hasUnnamed ||= writer?.knowsNames === false && name !== defaultName
    }
    if (this.highestVersion <= version) return null
    const first = writerOf(records[0]?.headers ?? [])
    if (snapshot === undefined || first?.name !== name || first.version <= version) return null
    if (records.some(({ headers }) => neededBy(headers, name) === null))
      warn(
        `version ${first.version} has written events, which this table applies with the evolve of version ${version}. ` +
          'If it may misread them, declare that in the later version with snapshot.minVersion',
      )
    return isStrict && snapshot.minVersion === undefined && first.knowsNames ? first.version : null
  }
}

interface Writer extends SeriesId {
  /** A client that knows no names does not mark the events without an effect either. */
  readonly knowsNames: boolean
}

function writerOf(headers: readonly RecordHeader[]): Writer | null {
  const [label, version] = [textOf(headers, writerHeader), textOf(headers, versionHeader)]
  const id = seriesOf(label ?? (version && `${defaultName}/${version}`))
  return id && { ...id, knowsNames: label !== undefined }
}

function seriesOf(label: string | undefined): SeriesId | null {
  const id = label === undefined ? null : parseSeriesLabel(label)
  return id?.version === undefined ? null : { name: id.name, version: id.version }
}

function textOf(headers: readonly RecordHeader[], name: string): string | undefined {
  for (const { key, value } of headers) if (key === name) return value?.toString()
  return undefined
}
