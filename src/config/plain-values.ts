/**
 * Converts the values of settings and configs from what people write, such as 7d or COMPACT, to what Kafka accepts.
 * This happens where a value is entered, so the protocol and the stored metadata have only plain values.
 */
import { parseChoice } from '../base/choices.ts'
import { parseDuration } from '../base/units.ts'
import { groupConfigRows } from './group-settings.ts'
import type { Row } from './row.ts'
import { type SettingName, table, topicSettingDefaults } from './table.ts'
import { plainText } from './values.ts'

/** @throws Refused INVALID_CONFIG */
export function plainValue(name: string, text: string): string {
  return name === 'share.auto.offset.reset' ? plainOffsetReset(text) : plainText(name, rowOf(name), text)
}

/** null, which deletes a config, stays. @throws Refused INVALID_CONFIG */
export function plainValues<Text extends string | null>(
  configs: Readonly<Record<string, Text>>,
): Record<string, Text | string> {
  return Object.fromEntries(
    Object.entries(configs).map(([name, text]) => [name, text === null ? text : plainValue(name, text)]),
  )
}

function rowOf(name: string): Row<unknown> | undefined {
  const setting = topicSettingDefaults.get(name) ?? name
  return Object.hasOwn(table, setting) ? table[setting as SettingName] : groupConfigRows.get(name)
}

function plainOffsetReset(text: string): string {
  const [, strategy = '', duration = ''] = /^([^:]*):(.*)$/.exec(text) ?? []
  if (parseChoice(strategy, ['by_duration']) === null)
    return parseChoice(text, ['earliest', 'latest']) ?? text
  const ms = parseDuration(duration)
  return `by_duration:${ms === null ? duration : `PT${ms / 1000}S`}`
}

/** Whether two spellings mean the same value, such as 1.0 and 1. */
export function isSameValue(name: string, wanted: string, present: string | null | undefined): boolean {
  if (present === null || present === undefined) return false
  if (name === 'cleanup.policy') return String(wanted.split(',').sort()) === String(present.split(',').sort())
  return wanted === present || (wanted !== '' && present !== '' && Number(wanted) === Number(present))
}
