/** Typed access to the keys of a YAML map. Every method throws a DeclarationError that names the line. */
import { hintFor } from '../../config/name-hints.ts'
import { DeclarationError } from './declaration-error.ts'
import type { YamlEntry, YamlValue } from './yaml-tree.ts'

export class YamlFields<const Name extends string> {
  readonly #map: YamlValue
  readonly #what: string
  readonly #entries: ReadonlyMap<string, YamlEntry>

  /** As in a compose file, keys that begin with x- are free to hold anchors. */
  constructor(map: YamlValue, what: string, names: readonly Name[]) {
    if (map.kind !== 'map') throw unexpected(map, what, `a map with ${names.join(', ')}`)
    for (const [name, { key }] of map.entries) {
      if (!names.some((known) => known === name) && !name.startsWith('x-'))
        throw new DeclarationError(key, `${what} has no key '${name}'; ${hintFor(name, names)}`)
    }
    this.#map = map
    this.#what = what
    this.#entries = map.entries
  }

  get(name: Name): YamlValue | undefined {
    return this.#entries.get(name)?.value
  }

  missing(name: Name): never {
    throw new DeclarationError(this.#map, `${this.#what} needs the key '${name}'`)
  }

  invalid(name: Name, expected: string): never {
    throw unexpected(this.get(name) ?? this.#map, name, expected)
  }

  text(name: Name): string | undefined {
    const value = this.get(name)
    return value && (scalarText(value, name) || this.invalid(name, 'text'))
  }

  integer(name: Name, min: number): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    const isValid = /^\d+$/.test(text) && Number(text) >= min && Number(text) < 2 ** 31
    return isValid ? Number(text) : this.invalid(name, `a whole number from ${min} to ${2 ** 31 - 1}`)
  }

  list(name: Name): readonly YamlValue[] {
    const value = this.get(name)
    if (value === undefined || value.kind === 'null') return []
    return value.kind === 'list' ? value.items : this.invalid(name, 'a list')
  }

  entries(name: Name): [string, YamlEntry][] {
    const value = this.get(name)
    if (value === undefined || value.kind === 'null') return []
    return value.kind === 'map' ? [...value.entries] : this.invalid(name, 'a map')
  }
}

export function scalarText(value: YamlValue, what: string): string {
  if ('text' in value && value.kind !== 'null') return value.text
  throw unexpected(value, what, 'a single value')
}

function unexpected(value: YamlValue, what: string, expected: string): DeclarationError {
  const found = 'text' in value ? value.text && `'${value.text.slice(0, 60)}'` : `a ${value.kind}`
  return new DeclarationError(value, `${what} must be ${expected}, not ${found || 'empty'}`)
}
