/**
 * The records of `_schemas`. They have Confluent's format, so that a registry can be moved in and out.
 * @source io.confluent.kafka.schemaregistry.storage, the Key and Value classes
 */

export type RecordValue = Readonly<Record<string, unknown>>

export interface RegistryRecord {
  readonly key: {
    readonly keytype: string
    readonly subject?: string | null
    readonly version?: number
    readonly tenant?: string
    readonly context?: string
    readonly magic: number
  }
  /** null removes what the key stands for. */
  readonly value: RecordValue | null
}

/** The changes that a request causes, and its response. */
export interface RegistryDecision<Reply> {
  readonly records: readonly RegistryRecord[]
  readonly reply: Reply
}

export const schemaRecord = (
  subject: string,
  version: number,
  value: RecordValue | null,
): RegistryRecord => ({
  key: { keytype: 'SCHEMA', subject, version, magic: 1 },
  value,
})

/** Soft-deletes the versions up to this one. */
export const subjectDeletionRecord = (subject: string, version: number): RegistryRecord => ({
  key: { keytype: 'DELETE_SUBJECT', subject, magic: 0 },
  value: { subject, version },
})

/** @param subject '' for the default context */
export const settingRecord = (
  keytype: 'CONFIG' | 'MODE',
  subject: string,
  value: object | null,
): RegistryRecord => ({
  key: { keytype, subject: subject === '' ? null : subject, magic: 0 },
  value: value as RecordValue | null,
})

export function contextRecord(context: string, exists: boolean): RegistryRecord {
  const named = { tenant: 'default', context }
  return { key: { keytype: 'CONTEXT', ...named, magic: 0 }, value: exists ? named : null }
}

/** A record that no registry has written. */
export class MalformedRecord extends Error {
  override name = 'MalformedRecord'
}

export const isRecordValue = (json: unknown): json is RecordValue =>
  typeof json === 'object' && json !== null && !Array.isArray(json)

/** @throws MalformedRecord */
export function parseRecord(keyText: string, valueText: string | null): RegistryRecord {
  const [key, value] = [parseJson(keyText), parseJson(valueText ?? 'null')]
  if (
    !isRecordValue(key) ||
    typeof (key.subject ?? '') !== 'string' ||
    typeof (key.context ?? '') !== 'string'
  )
    throw new MalformedRecord('its key is not that of a registry')
  if (value !== null && !isRecordValue(value)) throw new MalformedRecord('its value is not a JSON object')
  if (isDeeperThan(depthMax, value)) throw new MalformedRecord(`it is nested deeper than ${depthMax} levels`)
  return { key: key as RegistryRecord['key'], value }
}

/** The limit on nesting. Deeper values would exhaust the stack when they are measured or written again. */
const depthMax = 100

const isDeeperThan = (levels: number, json: unknown): boolean =>
  typeof json === 'object' &&
  json !== null &&
  (levels === 0 || Object.values(json).some((part) => isDeeperThan(levels - 1, part)))

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    throw new MalformedRecord('it is not JSON')
  }
}
