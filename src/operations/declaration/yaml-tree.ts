/** Parses YAML, and so JSON, to values that know their line. Numbers stay text, so they lose no digits. */
import {
  isAlias,
  isMap,
  isScalar,
  LineCounter,
  type ParsedNode,
  parseDocument,
  type Scalar,
  type YAMLMap,
} from 'yaml'
import { DeclarationError, type FileLine } from './declaration-error.ts'

export interface YamlEntry {
  readonly key: FileLine
  readonly value: YamlValue
}

type Content =
  /** `text` is as it was written; that of 'binary' is base64. */
  | { readonly kind: 'null' | 'string' | 'number' | 'boolean' | 'binary'; readonly text: string }
  | { readonly kind: 'list'; readonly items: readonly YamlValue[] }
  | { readonly kind: 'map'; readonly entries: ReadonlyMap<string, YamlEntry> }

export type YamlValue = FileLine & Content

/** Bounds the document with its aliases expanded, which can grow exponentially. */
const expandedSizeMax = 256 * 1024 * 1024
/** What each value adds to that size besides its text. */
const valueSize = 16

/** These replace messages of the parser that speak of its API or of YAML's grammar. */
const reasons: Readonly<Record<string, string>> = {
  MULTIPLE_DOCS: 'the file must hold a single document',
  MULTILINE_IMPLICIT_KEY: 'expected a key, a colon and a plain space, or a comment that begins with #',
}

/** @throws DeclarationError */
export function parseYamlTree(text: string, path: string): YamlValue {
  const lineCounter = new LineCounter()
  const lineAt = (offset: number): FileLine => ({ path, line: lineCounter.linePos(offset).line })
  const { contents, errors, warnings } = parseDocument(text, {
    lineCounter,
    prettyErrors: false,
    uniqueKeys: false,
  })
  const [problem] = [...errors, ...warnings]
  if (problem !== undefined)
    throw new DeclarationError(lineAt(problem.pos[0]), reasons[problem.code] ?? problem.message)
  return contents === null
    ? { path, line: 1, kind: 'null', text: '' }
    : new TreeBuilder(lineAt).build(contents)
}

class TreeBuilder {
  readonly #lineAt: (offset: number) => FileLine
  /** An anchor is added after its content, so no value can contain itself. */
  readonly #anchors = new Map<string, { readonly value: YamlValue; readonly size: number }>()
  #size = 0

  constructor(lineAt: (offset: number) => FileLine) {
    this.#lineAt = lineAt
  }

  build(node: ParsedNode): YamlValue {
    const at = this.#lineAt(node.range[0])
    if (isAlias(node)) return this.#resolve(node.source, at)
    if (/:(omap|pairs)$/.test(node.tag ?? '')) throw new DeclarationError(at, `${node.tag} is not supported`)
    const sizeBefore = this.#size
    let content: Content
    if (isScalar(node)) content = scalarOf(node)
    else if (isMap(node)) content = { kind: 'map', entries: this.#entriesOf(node) }
    else content = { kind: 'list', items: node.items.map((item) => this.build(item)) }
    this.#size += valueSize + ('text' in content ? content.text.length : 0)
    const value = { ...at, ...content }
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, { value, size: this.#size - sizeBefore })
    return value
  }

  #resolve(name: string, at: FileLine): YamlValue {
    const anchor = this.#anchors.get(name)
    if (anchor === undefined)
      throw new DeclarationError(at, `no value with the anchor &${name} precedes *${name}`)
    this.#size += anchor.size
    if (this.#size > expandedSizeMax)
      throw new DeclarationError(at, 'the aliases expand to more than 256 MiB')
    return anchor.value
  }

  #entriesOf({ items }: YAMLMap.Parsed): Map<string, YamlEntry> {
    const own = new Map<string, YamlEntry>()
    const merged: YamlValue[] = []
    for (const pair of items) {
      const key = this.build(pair.key)
      if (!('text' in key)) throw new DeclarationError(key, 'a key must be text')
      if (own.has(key.text)) throw new DeclarationError(key, `the key '${key.text}' occurs twice`)
      // YAML would read {id:1} as the key 'id:1' with the value null.
      if (pair.value === null)
        throw new DeclarationError(key, `'${key.text}' needs a colon, a space and a value`)
      const value = this.build(pair.value)
      const isMerge = key.text === '<<' && isScalar(pair.key) && pair.key.type === 'PLAIN'
      if (isMerge) merged.push(...(value.kind === 'list' ? value.items : [value]))
      else own.set(key.text, { key, value })
    }
    // Of several merged maps the first takes precedence.
    const inherited = merged.reverse().flatMap((value) => {
      if (value.kind !== 'map') throw new DeclarationError(value, '<< can merge only maps')
      return [...value.entries]
    })
    return new Map([...inherited, ...own])
  }
}

function scalarOf({ value, source }: Scalar.Parsed): Content {
  if (Buffer.isBuffer(value)) return { kind: 'binary', text: source.replace(/\s/g, '') }
  if (value === null) return { kind: 'null', text: source }
  if (typeof value === 'number') return { kind: 'number', text: source }
  return {
    kind: typeof value === 'boolean' && /^(true|false)$/i.test(source) ? 'boolean' : 'string',
    text: source,
  }
}

/** @throws DeclarationError for a number that JSON lacks: 01234 may be a postal code, decimal or octal */
export function yamlToJson(value: YamlValue): string {
  switch (value.kind) {
    case 'list':
      return `[${value.items.map(yamlToJson).join()}]`
    case 'map':
      return `{${[...value.entries].map(([name, entry]) => `${JSON.stringify(name)}:${yamlToJson(entry.value)}`).join()}}`
    case 'null':
      return 'null'
    case 'boolean':
      return value.text.toLowerCase()
    case 'number':
      if (/^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i.test(value.text)) return value.text
      throw new DeclarationError(
        value,
        `${value.text} is ambiguous: quote it as text, or write the number as in JSON`,
      )
    default:
      return JSON.stringify(value.text)
  }
}
