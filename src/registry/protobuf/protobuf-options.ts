/** Puts the options that were hidden from protobufjs into its JSON, in one form for all ways to write them. */
import type { Option, OptionValue } from '../../formats/protobuf/protobuf-statements.ts'
import { sortedJson } from '../json-text.ts'

/** All values of each field. A scalar is its literal. */
type OptionMessage = Map<string, (string | OptionMessage)[]>

/** Returns a copy of `json` with the options in place of their placeholders. */
export function restoreOptions<T>(json: T, hidden: readonly Option[]): T {
  if (hidden.length === 0 || typeof json !== 'object' || json === null) return json
  if (Array.isArray(json)) return json.map((item: unknown) => restoreOptions(item, hidden)) as T
  const custom: OptionMessage = new Map()
  const others = Object.entries(json).flatMap(([name, value]) => {
    const option = hidden[Number(/^\(option(\d+)\)$/.exec(name)?.[1])]
    if (option !== undefined) merge(custom, pathOf(option), option.value)
    // Drop `parsedOptions`, in which protobufjs lists a method's options a second time.
    return option !== undefined || name === 'parsedOptions' ? [] : [[name, restoreOptions(value, hidden)]]
  })
  return { ...Object.fromEntries(others), ...toJson(custom) } as T
}

/** `(.a.b).c` has the path `(a.b)`, `c`. A custom feature is one step, so that it does not replace the standard ones. */
const pathOf = ({ name }: Option): string[] =>
  name.replaceAll('(.', '(').match(/(?:^features\.)?\(.*?\)|[^.(]+/g) ?? []

function merge(into: OptionMessage, [name = '', ...rest]: readonly string[], value: OptionValue): void {
  const known = into.get(name) ?? []
  into.set(name, known)
  if (rest.length > 0) {
    if (typeof known.at(-1) !== 'object') known.push(new Map())
    merge(known.at(-1) as OptionMessage, rest, value)
  } else for (const one of flatten(value)) known.push(one)
}

function flatten(value: OptionValue): (string | OptionMessage)[] {
  if (typeof value === 'string') return [value]
  if (Array.isArray(value)) return value.flatMap(flatten)
  return [new Map([...value].map(([name, values]) => [name, flatten(values)]))]
}

function toJson(message: OptionMessage): object {
  const fields = [...message].filter(([, values]) => values.length > 0)
  return Object.fromEntries(
    fields.map(([name, values]) => {
      const list = values.map((value) => (typeof value === 'string' ? value : toJson(value)))
      // The order of a map's entries has no meaning.
      const isMap = values.every((value) => typeof value === 'object' && value.has('key'))
      const text = (entry: unknown): string => JSON.stringify(sortedJson(entry))
      return [name, isMap ? list.sort((a, b) => (text(a) < text(b) ? -1 : 1)) : list]
    }),
  )
}
