/** Writes topics as a declaration file, from which `readDeclaration` gets the same values. */
import { stringify } from 'yaml'
import { timeUnits, unitOf } from '../../base/units.ts'
import type { TopicFields } from './declaration.ts'

type Multiples = readonly (readonly [suffix: string, size: number])[]

const durations: Multiples = Object.entries(timeUnits).slice(1)
const sizes: Multiples = ['KiB', 'MiB', 'GiB', 'TiB'].map((suffix, at) => [suffix, 1024 ** (at + 1)])
const decimalSizes: Multiples = ['MB', 'GB', 'TB'].map((suffix, at) => [suffix, 1000 ** (at + 2)])

export function declarationText(topics: readonly TopicFields[]): string {
  const written = topics.map(({ configs, groupConfigs, ...topic }) => ({
    ...topic,
    ...(Object.keys(configs).length > 0 && { configs: scalarsOf(configs) }),
    ...(groupConfigs !== undefined && { groupConfigs: scalarsOf(groupConfigs) }),
  }))
  return stringify({ topics: written }, { lineWidth: 0, blockQuote: false })
}

function scalarsOf(configs: Readonly<Record<string, string | null>>): object {
  return Object.fromEntries(
    Object.entries(configs).map(([name, value]) => [name, value === null ? null : scalarOf(name, value)]),
  )
}

/** YAML would quote a number or a boolean that it gets as text. */
function scalarOf(name: string, value: string): string | bigint | boolean {
  const text = withUnit(name, value)
  if (/^(0|-?[1-9]\d*)$/.test(text)) return BigInt(text)
  return text === 'true' || (text !== 'false' && text)
}

/** Returns a config's value in the largest unit that holds it exactly, such as 7d or 10GiB. */
export function withUnit(name: string, value: string): string {
  const amount = /^[1-9]\d*$/.test(value) ? Number(value) : Number.NaN
  if (!Number.isSafeInteger(amount)) return value
  const unit = unitOf(name)
  const multiples = unit === 'milliseconds' ? durations : unit === 'bytes' ? sizes : []
  const [suffix, size] = multiples.findLast(([, size]) => amount % size === 0) ?? ['', 1]
  // A round decimal size may happen to be a multiple of 1024, but nobody recognizes 10GB as 9765625KiB.
  const decimal =
    suffix.endsWith('iB') && decimalSizes.findLast(([, one]) => one > size && amount % one === 0)
  return decimal ? `${amount / decimal[1]}${decimal[0]}` : `${amount / size}${suffix}`
}
