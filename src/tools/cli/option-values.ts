/**
 * Parsers for the values of flags. They throw InvalidArgumentError, and commander adds the name of the flag.
 */

import { type Command, InvalidArgumentError } from 'commander'
import type { HistoryChoice, Position } from '../../../client/client.ts'
import { parseBootstrap } from '../../../client/internal.ts'
import { parseChoice } from '../../base/choices.ts'
import { messageOf, Refused } from '../../base/errors.ts'
import { isCalendarDay, parseTime, parseTimeOrAge } from '../../base/times.ts'
import { parseAmount, parseDuration, type Unit, unitAdvice } from '../../base/units.ts'
import type { HostPort } from '../../config/listeners.ts'
import { plainValues } from '../../config/plain-values.ts'
import type { TopicSelection } from '../../operations/reset-offsets.ts'
import type { TrimPosition } from '../../operations/trim/trim-topic.ts'
import { nameRule, parseSeriesLabel } from '../../protocol/snapshot-series.ts'
import { brokersPerHostMax } from '../supervisor/layout.ts'
import { CommandError } from './errors.ts'

export const int32Max = 0x7fffffff

/** Returns a parser for integers within these bounds. `subject` begins the error message. */
export function integer(
  subject: string,
  min: number,
  max = Number.MAX_SAFE_INTEGER,
): (text: string) => number {
  return (text) => {
    const value = Number(text)
    if (!/^\d+$/.test(text) || !(value >= min && value <= max)) {
      const bounds = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`
      throw new InvalidArgumentError(`${subject} must be a whole number ${bounds}.`)
    }
    return value
  }
}

/** Returns a parser for a number of `unit`, or for a duration or size such as 90s or 1.5GiB. */
export function amount(
  subject: string,
  unit: Unit,
  min: number,
  max = Number.MAX_SAFE_INTEGER,
): (text: string) => number {
  return (text) => {
    const value = parseAmount(text, unit)
    if (value !== null && value >= min && value <= max) return value
    const bounds = max === Number.MAX_SAFE_INTEGER ? `at least ${min}` : `from ${min} to ${max}`
    throw new InvalidArgumentError(`${subject} must be ${bounds} ${unit}; ${unitAdvice(unit)}.`)
  }
}

/** Returns a parser for a whole number of bytes. A unit may end with /s. */
export function byteCount(subject: string, min: number, max?: number): (text: string) => number {
  return (text) => Math.round(amount(subject, 'bytes', min, max)(text.trim().replace(/\/s$/i, '')))
}

/** Makes all flags and arguments with `choices`, also those of subcommands, accept the spellings of `parseChoice`. */
export function acceptChoiceSpellings(command: Command): void {
  for (const input of [...command.options, ...command.registeredArguments]) {
    const { argChoices, parseArg } = input
    if (argChoices !== undefined && parseArg !== undefined)
      input.parseArg = (text, previous) => parseArg(parseChoice(text, argChoices) ?? text, previous)
  }
  for (const subcommand of command.commands) acceptChoiceSpellings(subcommand)
}

export type BrokerCount = number | 'auto'

export function parseBrokerCount(text: string): BrokerCount {
  return (
    parseChoice(text, ['auto']) ??
    integer('Unless it is auto, the number of brokers', 1, brokersPerHostMax)(text)
  )
}

export const parsePort = integer('A port', 0, 65535)

/**
 * Rejects an empty text, which scripts pass for an unset variable. It would stand for the current directory, or for all
 * addresses of the machine.
 */
export function notEmpty(text: string): string {
  if (text.trim() === '') throw new InvalidArgumentError('It must not be empty.')
  return text
}

/** Rejects a leading ~, which shells do not expand in --data-dir=~/data. It would create a directory named ~. */
export function parseDirectoryPath(text: string): string {
  if (/^~(\/|$)/.test(text)) {
    throw new InvalidArgumentError(
      'The shell has not replaced the ~: write a space before it, not =. A directory named ~ is ./~.',
    )
  }
  return notEmpty(text)
}

/** Parses the address to listen on. IPv6 addresses may be in brackets, as in HOST:PORT. */
export function parseHost(text: string): string {
  return notEmpty(text)
    .trim()
    .replace(/^\[(.*)\]$/, '$1')
}

export function parseHostPort(text: string): HostPort {
  const match = /^(?:\[([0-9a-fA-F:.]+)\]|([^\s:/@,]+)):(\d{1,5})$/.exec(text)
  const host = match?.[1] ?? match?.[2]
  const port = Number(match?.[3])
  if (host === undefined || port > 65535) {
    throw new InvalidArgumentError('It must be HOST:PORT, such as 127.0.0.1:9092.')
  }
  return { host, port }
}

/** @throws InvalidArgument */
export function checkAddresses(text: string): void {
  // Strip a security protocol for this check. The client later compares it with that of --command-config.
  parseBootstrap(text.replace(/\b(SASL_SSL|SASL_PLAINTEXT|SSL|TLS|KAFKA\+SSL):\/\//gi, ''))
}

/** Checks one or more HOST:PORT, separated by commas, and returns the text as it is. */
export function checkBootstrap(text: string): string {
  try {
    checkAddresses(text)
  } catch (error) {
    throw new InvalidArgumentError(`${messageOf(error)}.`)
  }
  if (text.split(',').every((part) => /^\s*$|:\d+\s*$/.test(part))) return text
  throw new InvalidArgumentError('It must be HOST:PORT, such as 127.0.0.1:9092.')
}

/** Collects the values of a flag that may be repeated as NAME=VALUE. */
export function collectNameValue(
  text: string,
  previous: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const [name, value] = parseNameValue(text)
  return { ...previous, [name]: value }
}

/** As `collectNameValue`, for configs, whose values may have units. */
export function collectConfig(
  text: string,
  previous: Readonly<Record<string, string>> = {},
): Record<string, string> {
  try {
    return plainValues(collectNameValue(text, previous))
  } catch (error) {
    // An invalid config has the same exit code whether the command or the broker rejects it.
    throw error instanceof Refused ? new CommandError(error.message) : error
  }
}

/** Parses one rule for all partitions, or collects PARTITION=ID. */
export function collectHistory(text: string, previous: HistoryChoice | undefined): HistoryChoice {
  const rule = parseChoice(text, ['longest', 'latest'])
  if (rule !== null && rule === (previous ?? rule)) return rule
  const [, partition, id] = /^(\d+)=(\d+)$/.exec(text)?.map(Number) ?? []
  if (
    partition === undefined ||
    id === undefined ||
    typeof previous === 'string' ||
    id !== (previous?.[partition] ?? id)
  )
    throw new InvalidArgumentError('Give either longest, or latest, or one PARTITION=ID for each partition.')
  return { ...previous, [partition]: id }
}

/** Collects NAME or NAME:0,1, as in kafka-consumer-groups.sh. */
export function collectTopicSelection(
  text: string,
  previous: readonly TopicSelection[] = [],
): TopicSelection[] {
  const [, topic, list] = /^([^:]+)(?::(\d+(?:,\d+)*))?$/.exec(text) ?? []
  if (topic === undefined)
    throw new InvalidArgumentError('It must be NAME or NAME:PARTITIONS, such as orders:0,1.')
  return [...previous, { topic, partitions: list?.split(',').map(Number) }]
}

/** Rejects a repeated flag. For flags that choose data, one of two values would otherwise be ignored silently. */
export function once<T>(parse: (text: string) => T): (text: string, previous: T | undefined) => T {
  return (text, previous) => {
    const value = parse(text)
    if (previous === undefined || previous === value) return value
    throw new InvalidArgumentError(`It was given before, as '${previous}'.`)
  }
}

/** Collects NAME=VALUE where a name may occur several times, and the order matters. */
export function collectPairs(
  text: string,
  previous: readonly (readonly [string, string])[] = [],
): (readonly [string, string])[] {
  return [...previous, parseNameValue(text)]
}

function parseNameValue(text: string): readonly [name: string, value: string] {
  const at = text.indexOf('=')
  if (at <= 0) throw new InvalidArgumentError('It must be NAME=VALUE.')
  return [text.slice(0, at).trim(), text.slice(at + 1)]
}

/** Collects the values of a flag that may be repeated. */
export function collect(text: string, previous: readonly string[] = []): string[] {
  return [...previous, text]
}

/** Parses broker ids separated by commas. */
export function parseBrokerIds(text: string): number[] {
  const ids = text.split(',').map((part) => part.trim())
  if (!ids.every((id) => /^\d{1,10}$/.test(id))) {
    throw new InvalidArgumentError('It must be broker ids separated by commas, such as 1,2,3.')
  }
  if (new Set(ids).size < ids.length) throw new InvalidArgumentError('It must not name an id twice.')
  return ids.map(Number)
}

/** A position, or the number of records before the end of each partition. */
export type ReadStart = Position | { readonly last: number }

/** The search for the last records keeps their offsets in memory. */
const lastRecordsMax = 100_000

export function parseReadStart(text: string): ReadStart {
  if (!/^-\d+$/.test(text)) return parsePosition(text)
  return { last: integer('The number of last records', 1, lastRecordsMax)(text.slice(1)) }
}

/** A TIMESTAMP is an ISO date, '@' and milliseconds since 1970, or an age such as 1h or -1h. */
export function parsePosition(text: string): Position {
  const end = parseChoice(text, ['beginning', 'end'])
  if (end !== null) return end
  if (/^\d+$/.test(text)) return Number(text)
  const timestamp = parseTimeOrAge(text, Date.now()) ?? localTime(text)
  if (Number.isSafeInteger(timestamp) && timestamp >= 0) return { timestamp }
  throw new InvalidArgumentError(
    'It must be beginning, end, an OFFSET, or a TIMESTAMP: an ISO date such as 2026-01-31T12:00:00Z, ' +
      "an age such as 1h, or '@' and milliseconds since 1970.",
  )
}

/** A position, or the oldest `percent` of each partition's offsets. */
export function parseTrimPosition(text: string): TrimPosition {
  if (!text.endsWith('%')) return parsePosition(text)
  const percent = Number.parseFloat(text)
  if (/^\d+(\.\d+)?%$/.test(text) && percent <= 100) return { percent }
  throw new InvalidArgumentError('A share must be between 0% and 100%.')
}

/** Returns milliseconds. A number without a unit is rejected, since it may be meant as seconds or as milliseconds. */
export function parseDelay(text: string): number {
  const ms = text.trim() === '0' ? 0 : parseDuration(text)
  if (ms !== null) return ms
  throw new InvalidArgumentError('It must be a duration with a unit, such as 500ms, 30s, 10m, 1h30m or 2d.')
}

/** Returns milliseconds since 1970. */
export function parseDeliveryTime(text: string): number {
  const ms = parseTime(text) ?? localTime(text.trim())
  if (Number.isSafeInteger(ms) && ms >= 0) return ms
  throw new InvalidArgumentError(
    "It must be an ISO date such as 2026-01-31T12:00:00Z, or '@' and milliseconds since 1970. For a duration, use --delay.",
  )
}

/** Only a command knows the zone of its user, so only here may a time lack one. Returns NaN for invalid text. */
function localTime(text: string): number {
  const [start, day] = /^(\d{4}-\d\d-\d\d)|^\d{4}-/.exec(text) ?? []
  return start !== undefined && (day === undefined || isCalendarDay(day)) ? Date.parse(text) : Number.NaN
}

export interface VoterAddress extends HostPort {
  readonly nodeId: number
}

export function parseHostPorts(text: string): HostPort[] {
  return text.split(',').map((address) => parseHostPort(address.trim()))
}

export function parseVoters(text: string): VoterAddress[] {
  const voters = text.split(',').map((part) => {
    const match = /^(\d+)@(.+)$/.exec(part.trim())
    if (match === null) throw new InvalidArgumentError('It must be ID@HOST:PORT, separated by commas.')
    return { nodeId: Number(match[1]), ...parseHostPort(match[2] ?? '') }
  })
  if (new Set(voters.map(({ nodeId }) => nodeId)).size < voters.length) {
    throw new InvalidArgumentError('It must not name an id twice.')
  }
  return voters
}

export function parseUuid(text: string): string {
  if (/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(text)) return text.toLowerCase()
  throw new InvalidArgumentError('It must be a UUID, as uuidgen prints it.')
}

/** Parses the name of snapshots, with or without a version. */
export function snapshotName(text: string): { name: string; version?: number } {
  const parsed = parseSeriesLabel(text)
  if (parsed === null)
    throw new InvalidArgumentError(`Expected NAME or NAME/VERSION, where a name has ${nameRule}.`)
  return parsed
}
