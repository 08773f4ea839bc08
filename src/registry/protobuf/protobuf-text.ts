/**
 * Writes Protobuf schemas as Confluent's registry returns them: without comments, and with the statements of each block
 * grouped by kind.
 * @source io.confluent.kafka.schemaregistry.protobuf.ProtobufSchemaUtils
 */

import { mapEntryName } from '../../formats/protobuf/protobuf-order.ts'
import {
  isMap,
  type Kind,
  type Option,
  type OptionValue,
  type Statement,
  statementName,
} from '../../formats/protobuf/protobuf-statements.ts'
import { joinTokens } from './protobuf-format.ts'

export interface TextOptions {
  /** If set, the normal form is written. It returns a type's full name with a leading dot, or the type unchanged. */
  readonly qualify?: (type: string, scope: string) => string
  /** Leaves out extensions, and custom options other than Confluent's. */
  readonly ignoresExtensions?: boolean
}

/** A blank line separates the sections of a block. */
type Layout = readonly (readonly Kind[])[]

const fileHead: readonly Kind[] = ['syntax', 'edition', 'package']
const fileLayout: Layout = [['import'], ['option'], ['message', 'enum'], ['extend'], ['service']]
const enumLayout: Layout = [['reserved', 'option', 'field']]
const blockLayout: Layout = [
  ...[['reserved'], ['option'], ['field'], ['oneof'], ['group'], ['extensions'], ['extend']],
  ...[['message', 'enum'], ['rpc']],
] as Layout

/** @param statements of a schema that protobufjs has accepted */
export function protobufText(
  statements: readonly Statement[],
  packageName: string,
  options: TextOptions = {},
): string {
  const { qualify, ignoresExtensions = false } = options
  let file = ignoresExtensions ? withoutExtensions(statements) : statements
  const normalizes = qualify !== undefined
  const importRank = ({ kind, words }: Statement) => (kind === 'import' ? words.length : 0)
  const order = (a: Statement, b: Statement) =>
    importRank(a) - importRank(b) || (normalizes ? compareNormalized(a, b) : 0)
  if (normalizes) file = normalized(file, packageName, qualify)

  const sectionsOf = (body: readonly Statement[], layout: Layout): string[] =>
    arrange(body, layout, order).map((section) => section.map(textOf).join(''))

  const textOf = ({ kind, words, options, body }: Statement): string => {
    const written = options.toSorted(normalizes ? byName : byRank).map((one) => optionText(one, normalizes))
    if (kind === 'option') return `option ${written.join()};\n`
    const head = joinTokens(words) + (written.length === 0 ? '' : ` ${inlineList(written)}`)
    if (body === null || (kind === 'rpc' && body.length === 0)) return `${head};\n`
    const sections = sectionsOf(body, kind === 'enum' ? enumLayout : blockLayout)
    return `${head} {${sections.map((text) => `\n${indent(text)}`).join('')}}${kind === 'rpc' ? ';' : ''}\n`
  }

  return [sectionsOf(file, [fileHead]).join(''), ...sectionsOf(file, fileLayout)].join('\n')
}

const indent = (text: string): string => `  ${text.replace(/\n(?!$)/g, '\n  ')}`
const enclose = (open: string, items: readonly string[], close: string): string =>
  `${open}\n${items.length === 0 ? '' : indent(`${items.join(',\n')}\n`)}${close}`
const inlineList = (items: readonly string[]): string =>
  items.length === 1 ? `[${items.join()}]` : enclose('[', items, ']')
const compare = <Key>(a: Key, b: Key): number => (a < b ? -1 : a > b ? 1 : 0)
const byName = (a: Option, b: Option): number => compare(a.name, b.name)
const lastOptions = ['default', 'json_name']
const byRank = (a: Option, b: Option): number => lastOptions.indexOf(a.name) - lastOptions.indexOf(b.name)

/**
 * Records name their message by its index, and protoc counts maps and groups as messages. Where the layout would change
 * an index, the statements that count stay in their order.
 */
function arrange(
  body: readonly Statement[],
  layout: Layout,
  order: (a: Statement, b: Statement) => number,
): Statement[][] {
  const sections = layout
    .map((kinds) => kinds.flatMap((kind) => body.filter((one) => one.kind === kind).sort(order)))
    .filter((section) => section.length > 0)
  const arranged = new Set(sections.flat())
  const given = body.filter((one) => arranged.has(one))
  if (indexed([...arranged]).join() === indexed(given).join()) return sections
  const counted = new Set(given.filter((one) => one.kind === 'field' || indexed([one]).length > 0))
  const others = sections.map((section) => section.filter((one) => !counted.has(one)))
  return [...others, [...counted]].filter((section) => section.length > 0)
}

/** Lists the statements that take a message index. All maps are alike: no record names one, so they may swap places. */
const indexed = (statements: readonly Statement[]): string[] =>
  statements.flatMap((one) => {
    if (one.kind === 'message' || one.kind === 'group') return statementName(one)
    return isMap(one) ? 'map' : one.kind === 'oneof' || one.kind === 'extend' ? indexed(one.body ?? []) : []
  })

function withoutExtensions(body: readonly Statement[]): Statement[] {
  return body.flatMap((one) => {
    const options = one.options.filter(({ name }) => !/^\((?!confluent\.)/.test(name))
    const isLeftOut =
      one.kind === 'option' ? options.length === 0 : ['extend', 'extensions'].includes(one.kind)
    return isLeftOut ? [] : { ...one, options, body: one.body && withoutExtensions(one.body) }
  })
}

type Qualify = NonNullable<TextOptions['qualify']>

/** Names types in full, gives each reserved range a statement, and drops what is implied or repeated. */
function normalized(body: readonly Statement[], scope: string, qualify: Qualify): Statement[] {
  const imports = new Set<string>()
  return withMaps(body).flatMap((one): Statement | Statement[] => {
    const { kind, words } = one
    if (kind === 'syntax' && words.at(-1) === '"proto2"') return []
    if (kind === 'import' && imports.has(words.join())) return []
    if (kind === 'import') imports.add(words.join())
    if (kind === 'reserved' || kind === 'extensions')
      return rangesOf(words.slice(1)).map((range) => ({ ...one, words: [kind, ...range] }))
    const inner =
      kind === 'message' || kind === 'group' ? `${scope}.${statementName(one)}`.replace(/^\./, '') : scope
    return {
      ...one,
      words: words.map((word, at) => (isTypeAt(one, at) ? qualify(word, scope) : word)),
      body: one.body && normalized(one.body, inner, qualify),
    }
  })
}

function isTypeAt({ kind, words }: Statement, at: number): boolean {
  if (kind === 'field') return words[1] === '<' ? words[at + 1] === '>' : words[at + 2] === '='
  return kind === 'rpc' ? words[at + 1] === ')' : kind === 'extend' && at === 1
}

function rangesOf(words: readonly string[]): string[][] {
  const ranges: string[][] = [[]]
  for (const word of words) {
    if (word === ',') ranges.push([])
    else ranges.at(-1)?.push(word)
  }
  return ranges.map((range) => (range[0] === range[2] ? range.slice(0, 1) : range))
}

/**
 * Java's serializers write a map as a repeated field and a nested entry message. Turns each such pair back into one map
 * field, placed where the entry message was.
 */
function withMaps(body: readonly Statement[]): readonly Statement[] {
  const isEntry = (one: Statement) =>
    one.body?.some(({ options: [option] }) => option?.name === 'map_entry' && option.value === 'true')
  const entries = new Map(body.filter(isEntry).map((entry) => [statementName(entry), entry]))
  const replacements = new Map<Statement, Statement[]>()
  for (const field of body) {
    const [label, type = '', ...rest] = field.words
    const name = mapEntryName(statementName(field))
    const entry = label === 'repeated' && type.split('.').at(-1) === name ? entries.get(name) : undefined
    const [key, value] = ['1', '2'].map((id) =>
      entry?.body?.find(({ words }) => words.at(-1) === id)?.words.at(-4),
    )
    if (entry === undefined || key === undefined || value === undefined) continue
    replacements.set(field, []).set(entry, [{ ...field, words: ['map', '<', key, ',', value, '>', ...rest] }])
  }
  return body.flatMap((one) => replacements.get(one) ?? one)
}

/** For statements of one kind. Messages, enums and services keep their order. */
function compareNormalized(a: Statement, b: Statement): number {
  return compare(numberOf(a), numberOf(b)) || compare(sortNameOf(a), sortNameOf(b))
}

function numberOf({ kind, words, body }: Statement): number {
  if (kind === 'oneof') return (body ?? []).reduce((min, one) => Math.min(min, numberOf(one)), Infinity)
  const isRange = kind === 'reserved' || kind === 'extensions'
  const start = isRange ? 1 : words.indexOf('=') + 1
  const number = Number(words.slice(start, start + (words[start] === '-' ? 2 : 1)).join(''))
  return Number.isNaN(number) || start === 0 ? Infinity : number
}

function sortNameOf(one: Statement): string {
  if (one.kind === 'option') return one.options[0]?.name ?? ''
  return ['import', 'reserved', 'field'].includes(one.kind) ? statementName(one) : ''
}

function optionText({ name, value, literal }: Option, normalizes: boolean): string {
  const textOf = (one: OptionValue): string => {
    if (typeof one === 'string') return one.replaceAll("'", "\\'")
    if (Array.isArray(one)) return enclose('[', one.map(textOf), ']')
    const fields = normalizes ? [...one].sort(([a], [b]) => compare(a, b)) : [...one]
    return enclose('{', fields.flatMap(fieldText), '}')
  }
  /** The values of a field that is repeated become one list. */
  const fieldText = ([field, given]: [string, OptionValue[]]): string[] => {
    const values = given.flat()
    const isList = values.length > 1 || (!normalizes && Array.isArray(given[0]))
    return (isList ? [values] : values).map((one) => `${field}: ${textOf(one)}`)
  }
  // protobufjs reads the standard options, and drops an escaped quote from them.
  if (!name.includes('(') && typeof value === 'string')
    return `${name} = ${/^'.*"/.test(literal) ? literal : value}`
  return `${name} = ${Array.isArray(value) ? inlineList(value.map(textOf)) : textOf(value)}`
}
