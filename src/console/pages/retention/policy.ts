/** A retention policy as the user edits it: limits are an amount and a unit. */

import { isLimit } from '../../../base/cleanup-policy.ts'
import { scaleDecimal } from '../../../base/units.ts'
import { formatCount, sizeUnits, timeUnits } from '../../text/format.ts'

export const policyConfigs = [
  'cleanup.policy',
  'retention.ms',
  'retention.bytes',
  'lograft.snapshot.undo.ms',
] as const

export type PolicyConfig = (typeof policyConfigs)[number]

export const cleanupPolicies = [
  ['delete', 'Delete old segments'],
  ['compact', 'Compact by key'],
  ['compact,delete', 'Compact and delete'],
  ['snapshot', 'Delete what snapshots cover'],
  ['snapshot,delete', 'Delete what snapshots cover, and old segments'],
] as const

export const policyLabels: Readonly<Record<PolicyConfig, string>> = {
  'cleanup.policy': 'Cleanup policy',
  'retention.ms': 'Keep for',
  'retention.bytes': 'Keep per partition',
  'lograft.snapshot.undo.ms': 'Undo period',
}

export const unitTitles: Readonly<Record<string, string>> = {
  s: 'seconds',
  min: 'minutes',
  h: 'hours',
  d: 'days',
}

export type Units = Readonly<Record<string, number>>

export interface Limit {
  /** Empty for no limit. */
  readonly amount: string
  readonly unit: string
}

/** In the largest unit that divides the config's value. A 64-bit value keeps all its digits. */
export function limitOf(value: string, units: Units, defaultUnit: string): Limit {
  if (!/^\d+$/.test(value)) return { amount: '', unit: defaultUnit }
  if (BigInt(value) === 0n) return { amount: '0', unit: defaultUnit }
  const [unit, factor] = Object.entries(units).findLast(([, one]) => BigInt(value) % BigInt(one) === 0n) ?? [
    '',
    1,
  ]
  return { amount: String(BigInt(value) / BigInt(factor)), unit }
}

/** What a field for an amount accepts. */
export const amountPattern = String.raw`\s*\d+(\.\d+)?\s*`

/** The value of the config. One that cannot be rounded keeps its unit, and the broker refuses it with the reason. */
export function limitValue({ amount, unit }: Limit, units: Units): string {
  const isAmount = new RegExp(`^${amountPattern}$`).test(amount)
  if (!isAmount) return '-1'
  return String(scaleDecimal(amount.trim(), units[unit] ?? 1) ?? `${amount.trim()}${unit}`)
}

/** A config's value as the form shows it. It is not rounded, so that two different values never look the same. */
export function policyValueText(name: PolicyConfig, value: string): string {
  if (name === 'cleanup.policy') return `“${cleanupPolicies.find(([one]) => one === value)?.[1] ?? value}”`
  if (name === 'lograft.snapshot.undo.ms' && value === '0') return 'none'
  // An address may hold any text, such as 7d.
  if (!/^-?\d+$/.test(value)) return value
  if (!isLimit(value)) return 'no limit'
  const { amount, unit } =
    name === 'retention.bytes' ? limitOf(value, sizeUnits, 'B') : limitOf(value, timeUnits, 'ms')
  const title = unitTitles[unit]?.slice(0, amount === '1' ? -1 : undefined) ?? unit
  return `${formatCount(Number(amount))} ${title}`
}
