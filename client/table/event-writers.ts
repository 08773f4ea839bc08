/** The headers by which a table with snapshots tells readers which code has written an event. */
import {
  defaultName,
  parseSeriesLabel,
  type SeriesId,
  seriesLabel,
} from '../../src/protocol/snapshot-series.ts'
import type { RecordHeader } from '../../src/records/record.ts'

/** On the first record of an append: the version of an unnamed table. Clients that know no names use only this one. */
const versionHeader = 'lograft.table.version'
/** On the first record of an append: NAME/VERSION. */
const writerHeader = 'lograft.table.writer'
/** On an event that has not changed the writer's state, so that an earlier version is right to ignore it. */
const noEffectHeader = 'lograft.table.no.effect'

export function writerHeaders(id: SeriesId, isFirst: boolean, hasEffect: boolean): Record<string, string> {
  return {
    ...(isFirst && id.name === defaultName && { [versionHeader]: `${id.version}` }),
    ...(isFirst && { [writerHeader]: seriesLabel(id) }),
    ...(!hasEffect && id.version > 1 && { [noEffectHeader]: '' }),
  }
}

/** A later version of the reader's name. */
export interface LaterWriter {
  readonly version: number
  /** Whether the event is known to have changed that version's state. */
  hadEffect(headers: readonly RecordHeader[]): boolean
}

/** What a partition's events have told about their writers. */
export class EventWriters {
  /** The highest version of the reader's name. */
  highestVersion = 0
  /** Whether a client that knows no names, and so cannot hold the log itself, has written to the topic of a named reader. */
  hasUnnamed = false

  /** Notes a record's headers, and returns the writer that they name if that is a later version of the reader. */
  note(headers: readonly RecordHeader[], reader: SeriesId): LaterWriter | null {
    const [label, unnamedVersion] = [textOf(headers, writerHeader), textOf(headers, versionHeader)]
    if (label === undefined && unnamedVersion === undefined) return null
    const { name, version = 0 } = parseSeriesLabel(label ?? `${defaultName}/${unnamedVersion}`) ?? {}
    if (name !== reader.name) {
      this.hasUnnamed ||= name !== undefined && label === undefined
      return null
    }
    this.highestVersion = Math.max(this.highestVersion, version)
    if (version <= reader.version) return null
    return { version, hadEffect: (own) => label !== undefined && textOf(own, noEffectHeader) === undefined }
  }
}

function textOf(headers: readonly RecordHeader[], name: string): string | undefined {
  return headers.find(({ key }) => key === name)?.value?.toString()
}
