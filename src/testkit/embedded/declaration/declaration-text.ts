/** Writes topics as a declaration file, from which `readDeclaration` gets the same values. */
import { stringify } from 'yaml'
import { timeUnits, unitOf } from '../../../base/units.ts'
import type { TopicOptions } from '../options.ts'

type Multiples = readonly (readonly [suffix: string, size: number])[]

const durations: Multiples = Object.entries(timeUnits).slice(1)
const sizes: Multiples = ['KiB', 'MiB', 'GiB', 'TiB'].map((suffix, at) => [suffix, 1024 ** (at + 1)])

export function declarationText(topics: readonly TopicOptions[]): string {
  const written = topics.map(({ configs = {}, ...topic }) => {
    const entries = Object.entries(configs).map(([name, value]) => [name, scalarOf(name, String(value))])
    return { ...topic, ...(entries.length > 0 && { configs: Object.fromEntries(entries) }) }
  })
  return stringify({ topics: written }, { lineWidth: 0, blockQuote: false })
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
  return `${amount / size}${suffix}`
}
