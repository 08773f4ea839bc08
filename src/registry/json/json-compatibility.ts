/**
 * Whether JSON that a writer's schema allows is allowed by a reader's schema, too, and if not, what breaks
 * it. Confluent's rules: a property may be added only where the writer's schema does not allow other
 * properties (a closed content model). Where a rule cannot decide, the schemas count as incompatible, and the
 * sentence says so.
 * @source io.confluent.kafka.schemaregistry.json.diff, SchemaDiff and its like
 */

import { type Json, type JsonObject, rewriteJson, sortedJson } from '../json-text.ts'
import type { SchemaType } from '../schema-type.ts'
import {
  isObject,
  type JsonSchema,
  type JsonShape,
  ownValue,
  parseJsonSchema,
  type Subschema,
  shapeOf,
} from './json-schema.ts'
import { jsonCodec } from './json-values.ts'
import { isCostly, matchingNames } from './pattern-match.ts'

interface Problem {
  /** Below the schemas that were compared, as a JSON pointer. */
  readonly path: string
  readonly text: string
}

type Typed = Extract<JsonShape, { keywords: JsonObject }>
type Combined = Extract<JsonShape, { kind: 'combined' }>

/** Comparing blocks the broker's event loop; this many pairs of schemas take some 10 ms. */
const comparisonsMax = 20_000
/** Of one pair of schemas. One that is used in many places would multiply them. */
const problemsMax = 100
/** How many comparisons such a pattern stands for. */
const costlyPattern = 500

/** Keywords that limit a value from above or from below, by the type that they belong to. */
const limits: Readonly<Record<string, readonly (readonly [string, 'max' | 'min'])[]>> = {
  string: [
    ['maxLength', 'max'],
    ['minLength', 'min'],
  ],
  number: [
    ['maximum', 'max'],
    ['minimum', 'min'],
    ['exclusiveMaximum', 'max'],
    ['exclusiveMinimum', 'min'],
  ],
  object: [
    ['maxProperties', 'max'],
    ['minProperties', 'min'],
  ],
  array: [
    ['maxItems', 'max'],
    ['minItems', 'min'],
  ],
}

/**
 * The reader may lack them or have the same; what another value means for old data is not decidable in
 * general.
 */
const undecidable: Readonly<Record<string, readonly string[]>> = {
  string: ['pattern'],
  object: ['propertyNames', 'unevaluatedProperties'],
  array: ['contains', 'minContains', 'maxContains', 'unevaluatedItems'],
  if: ['if', 'then', 'else'],
  const: ['const'],
}

export const jsonSchema: SchemaType<JsonSchema> = {
  parse: parseJsonSchema,
  meaning: ({ text }) => rewriteJson(text, sortedJson),
  codec: jsonCodec,
  fieldNames: ({ root: { json } }) =>
    isObject(json) && isObject(json.properties) ? Object.keys(json.properties) : [],
  incompatibilities(reader, writer) {
    const problems = new Comparison(reader, writer).compare(reader.root, writer.root)
    return problems.map(({ path, text }) => `${text} at '#${path || '/'}'`)
  },
}

class Comparison {
  readonly #reader: JsonSchema
  readonly #writer: JsonSchema
  /** Every pair is compared once. While that is under way it counts as compatible, so that recursion ends. */
  readonly #compared = new Map<JsonShape, Map<JsonShape, readonly Problem[]>>()
  #count = 0
  /** The same schemas with their roles exchanged. */
  #reverse: Comparison | null

  constructor(reader: JsonSchema, writer: JsonSchema, reverse: Comparison | null = null) {
    this.#reader = reader
    this.#writer = writer
    this.#reverse = reverse
  }

  compare(reader: Subschema, writer: Subschema): readonly Problem[] {
    return this.#compareShapes(shapeOf(this.#reader, reader), shapeOf(this.#writer, writer))
  }

  #compareShapes(reader: JsonShape, writer: JsonShape): readonly Problem[] {
    const ofReader = this.#compared.get(reader) ?? new Map<JsonShape, readonly Problem[]>()
    this.#compared.set(reader, ofReader)
    const known = ofReader.get(writer)
    if (known !== undefined) return known
    if (++this.#count > comparisonsMax) return [problem('the schemas are too large to be compared')]
    ofReader.set(writer, [])
    const problems = this.#compareAnew(reader, writer).slice(0, problemsMax)
    ofReader.set(writer, problems)
    return problems
  }

  #compareAnew(reader: JsonShape, writer: JsonShape): readonly Problem[] {
    if (reader.kind === 'anything' || writer.kind === 'nothing') return []
    if (reader.kind === 'combined' && writer.kind === 'combined') return this.#compareCombined(reader, writer)
    if (reader.kind === 'combined') {
      const problems = reader.parts.map((part) => this.#compareShapes(part, writer))
      if (reader.criterion === 'allOf' || reader.parts.length === 1) return problems.flat()
      if (problems.some(({ length }) => length === 0)) return []
      return [problem(`${reader.criterion} has no choice that allows ${nameOf(writer)}`)]
    }
    if (writer.kind === 'combined') {
      const problems = writer.parts.map((part) => this.#compareShapes(reader, part))
      // What meets all conditions of the writer meets each of them.
      if (writer.criterion === 'allOf' && problems.some(({ length }) => length === 0)) return []
      return problems.flat()
    }
    if (reader.kind !== writer.kind || !('keywords' in reader && 'keywords' in writer)) {
      return [problem(`the type has changed from ${nameOf(writer)} to ${nameOf(reader)}`)]
    }
    return [...compareKeywords(reader, writer), ...this.#compareInner(reader, writer)]
  }

  #compareInner(reader: Typed, writer: Typed): readonly Problem[] {
    switch (reader.kind) {
      case 'object':
        return [
          ...this.#compareProperties(reader, writer),
          ...this.#compareDependencies(reader, writer),
          ...this.#comparePatterns(reader, writer),
          ...this.#compareAdditionalProperties(reader, writer),
        ]
      case 'array':
        return this.#compareItems(reader, writer)
      case 'not': {
        // What is forbidden may only shrink: here the reader's part must fit into the writer's.
        this.#reverse ??= new Comparison(this.#writer, this.#reader, this)
        const isNarrower = this.#reverse.compare(at(writer, 'not'), at(reader, 'not')).length === 0
        return isNarrower ? [] : [problem("more values are forbidden by 'not'", '/not')]
      }
      default:
        return []
    }
  }

  #compareCombined(reader: Combined, writer: Combined): readonly Problem[] {
    const isSingle = (shape: Combined): boolean => shape.parts.length === 1
    const isAllowed =
      reader.criterion === writer.criterion ||
      reader.criterion === 'anyOf' ||
      (isSingle(writer) && (reader.criterion === 'oneOf' || isSingle(reader)))
    if (!isAllowed) return [problem(`${writer.criterion} has changed to ${reader.criterion}`)]
    const problems: Problem[] = []
    const [more, fewer] = [
      reader.parts.length > writer.parts.length,
      reader.parts.length < writer.parts.length,
    ]
    if (more && reader.criterion === 'allOf') problems.push(problem('values must meet more conditions'))
    if (fewer && reader.criterion !== 'allOf') problems.push(problem(`${reader.criterion} has fewer choices`))

    const partnerOf = matchParts(
      writer.parts,
      reader.parts,
      (writerPart, readerPart) => this.#compareShapes(readerPart, writerPart).length === 0,
    )
    if (partnerOf.size >= Math.min(reader.parts.length, writer.parts.length)) return problems
    // Names the reason where there is one part that the other one must have become.
    const taken = new Set(partnerOf.keys())
    const left = reader.parts.filter((part) => !taken.has(part))
    const lost = writer.parts.filter((part) => ![...partnerOf.values()].includes(part))
    const reasons = lost.flatMap((part) => {
      const [same, other] = left.filter(({ kind }) => kind === part.kind)
      return same === undefined || other !== undefined ? [] : this.#compareShapes(same, part)
    })
    return [...problems, ...(reasons.length > 0 ? reasons : [problem(`${reader.criterion} has other parts`)])]
  }

  #compareProperties(reader: Typed, writer: Typed): readonly Problem[] {
    const [readerProperties, writerProperties] = [propertiesOf(reader), propertiesOf(writer)]
    const names = new Set([...Object.keys(writerProperties), ...Object.keys(readerProperties)])
    const patterns = [...Object.keys(patternsOf(reader)), ...Object.keys(patternsOf(writer))]
    this.#count += patterns.filter(isCostly).length * costlyPattern
    const [othersOfReader, othersOfWriter] = [othersOf(reader, [...names]), othersOf(writer, [...names])]
    return [...names].flatMap((name) => {
      const [inReader, inWriter] = [ownValue(readerProperties, name), ownValue(writerProperties, name)]
      // Where a schema does not name the property, what it says about all others counts.
      const now = { json: inReader ?? othersOfReader(name), base: reader.base }
      const before = { json: inWriter ?? othersOfWriter(name), base: writer.base }
      const inner = this.compare(now, before)
      const path = `/properties/${name}`
      const problems: Problem[] = []
      if (inner.length === 0) {
        const isNewlyRequired =
          inReader !== undefined && isRequired(reader, name) && !isRequired(writer, name)
        if (!isNewlyRequired || (isObject(inReader) && inReader.default !== undefined)) return []
        problems.push(problem(`the property '${name}' has become required and has no default value`))
      } else if (inWriter === undefined && before.json === true) {
        problems.push(
          problem(
            `the property '${name}' is new, but the other schema already allows it with any value, ` +
              "because its 'additionalProperties' is not false",
          ),
        )
      } else if (now.json === false) {
        problems.push(problem(`the property '${name}' is gone, and no others are allowed`))
      } else problems.push(...inner)
      return below(path, problems)
    })
  }

  #comparePatterns(reader: Typed, writer: Typed): readonly Problem[] {
    const [ofReader, ofWriter] = [patternsOf(reader), patternsOf(writer)]
    const patterns = new Set([...Object.keys(ofReader), ...Object.keys(ofWriter)])
    return [...patterns].flatMap((pattern) => {
      const now = { json: ownValue(ofReader, pattern) ?? restOf(reader), base: reader.base }
      const before = { json: ownValue(ofWriter, pattern) ?? restOf(writer), base: writer.base }
      return below(`/patternProperties/${pattern}`, this.compare(now, before))
    })
  }

  #compareDependencies(reader: Typed, writer: Typed): readonly Problem[] {
    const [readerDependencies, writerDependencies] = [dependenciesOf(reader), dependenciesOf(writer)]
    return Object.entries(readerDependencies).flatMap(([name, json]) => {
      const path = `/dependencies/${name}`
      const before = ownValue(writerDependencies, name)
      if (Array.isArray(json)) {
        const known: readonly Json[] = Array.isArray(before) ? before : []
        return json.every((other: Json) => known.includes(other))
          ? []
          : [problem(`'${name}' needs more properties beside it`, path)]
      }
      if (before === undefined) return [problem(`'${name}' has a new condition`, path)]
      return below(path, this.compare({ json, base: reader.base }, { json: before, base: writer.base }))
    })
  }

  #compareItems(reader: Typed, writer: Typed): readonly Problem[] {
    const [readerItems, writerItems] = [itemsOf(reader), itemsOf(writer)]
    const compareAt = (index: number): readonly Problem[] =>
      this.compare(
        { json: readerItems.first[index] ?? readerItems.rest, base: reader.base },
        { json: writerItems.first[index] ?? writerItems.rest, base: writer.base },
      )
    const count = Math.max(readerItems.first.length, writerItems.first.length)
    const listed = Array.from({ length: count }, (_, index) => below(`/items/${index}`, compareAt(index)))
    const isUniqueNow = reader.keywords.uniqueItems === true && writer.keywords.uniqueItems !== true
    return [
      ...listed.flat(),
      ...below('/items', compareAt(count)),
      ...(isUniqueNow ? [problem('items must be unique now', '/uniqueItems')] : []),
    ]
  }

  #compareAdditionalProperties(reader: Typed, writer: Typed): readonly Problem[] {
    const path = '/additionalProperties'
    const inner = this.compare(at(reader, 'additionalProperties'), at(writer, 'additionalProperties'))
    const isClosedNow = reader.keywords.additionalProperties === false && inner.length > 0
    return isClosedNow ? [problem('other properties are no longer allowed', path)] : below(path, inner)
  }
}

function compareKeywords(reader: Typed, writer: Typed): Problem[] {
  const { kind } = reader
  const [now, before] = [reader.keywords, writer.keywords]
  const problems: Problem[] = []
  for (const [name, side] of limits[kind] ?? []) {
    const [limit, was] = [limitOf(now, name), limitOf(before, name)]
    if (limit === undefined) continue
    if (was === undefined) problems.push(problem(`${name} is new`, `/${name}`))
    else if (side === 'max' ? limit < was : limit > was) {
      problems.push(problem(`${name} has changed from ${was} to ${limit}`, `/${name}`))
    }
  }
  for (const name of undecidable[kind] ?? []) {
    if (now[name] === undefined || JSON.stringify(now[name]) === JSON.stringify(before[name])) continue
    const text = `${name} ${before[name] === undefined ? 'is new' : 'has changed'}, which may refuse old data (not decidable)`
    problems.push(problem(text, `/${name}`))
  }
  if (kind === 'number') {
    if (reader.isInteger === true && writer.isInteger !== true) {
      problems.push(problem('the type has changed from number to integer'))
    }
    const [step, was] = [now.multipleOf, before.multipleOf]
    if (typeof step === 'number' && !(typeof was === 'number' && isMultiple(was, step))) {
      problems.push(problem(`multipleOf has changed from ${was ?? 'none'} to ${step}`, '/multipleOf'))
    }
  }
  if (kind === 'enum') {
    const values = new Set((now.enum as readonly Json[]).map((value) => JSON.stringify(value)))
    const missing = (before.enum as readonly Json[]).filter((value) => !values.has(JSON.stringify(value)))
    if (missing.length > 0) {
      problems.push(
        problem(`the enum lacks ${missing.map((value) => JSON.stringify(value)).join(', ')}`, '/enum'),
      )
    }
  }
  return problems
}

/** Pairs of parts that fit, as many as possible: augmenting paths. */
function matchParts<Part>(
  writers: readonly Part[],
  readers: readonly Part[],
  fits: (writer: Part, reader: Part) => boolean,
): ReadonlyMap<Part, Part> {
  const partnerOf = new Map<Part, Part>()
  const place = (writer: Part, tried: Set<Part>): boolean =>
    readers.some((reader) => {
      if (tried.has(reader) || !fits(writer, reader)) return false
      tried.add(reader)
      const taken = partnerOf.get(reader)
      if (taken !== undefined && !place(taken, tried)) return false
      partnerOf.set(reader, writer)
      return true
    })
  for (const writer of writers) place(writer, new Set())
  return partnerOf
}

const problem = (text: string, path = ''): Problem => ({ path, text })
const below = (path: string, problems: readonly Problem[]): Problem[] =>
  problems.map((inner) => ({ path: path + inner.path, text: inner.text }))

/** A missing keyword allows anything. */
const at = ({ keywords, base }: Typed, name: string): Subschema => ({ json: keywords[name] ?? true, base })

const propertiesOf = ({ keywords }: Typed): JsonObject =>
  isObject(keywords.properties) ? keywords.properties : {}

const dependenciesOf = ({ keywords }: Typed): JsonObject => ({
  ...(keywords.dependencies as JsonObject),
  ...(keywords.dependentSchemas as JsonObject),
  ...(keywords.dependentRequired as JsonObject),
})

const isRequired = ({ keywords }: Typed, name: string): boolean =>
  Array.isArray(keywords.required) && keywords.required.includes(name)

const patternsOf = ({ keywords }: Typed): JsonObject => (keywords.patternProperties as JsonObject) ?? {}

const restOf = ({ keywords }: Typed): Json => keywords.additionalProperties ?? true

/** What holds for each property that `properties` does not name. */
function othersOf(shape: Typed, names: readonly string[]): (name: string) => Json {
  const matched = Object.entries(patternsOf(shape)).map(
    ([pattern, json]) => [matchingNames(pattern, names), json] as const,
  )
  return (name) => matched.find(([found]) => found.has(name))?.[1] ?? restOf(shape)
}

/** Until draft 2019-09 `items` was a list or a schema for all; since then the list is `prefixItems`. */
function itemsOf({ keywords }: Typed): { first: readonly Json[]; rest: Json } {
  const { items = true, prefixItems, additionalItems = true } = keywords
  if (Array.isArray(items)) return { first: items, rest: additionalItems }
  return { first: Array.isArray(prefixItems) ? prefixItems : [], rest: items }
}

/** In draft 4 `exclusiveMaximum: true` makes `maximum` exclusive. */
function limitOf(keywords: JsonObject, name: string): number | undefined {
  const inclusive = { exclusiveMaximum: 'maximum', exclusiveMinimum: 'minimum' }[name]
  const value = keywords[name] === true && inclusive !== undefined ? keywords[inclusive] : keywords[name]
  return typeof value === 'number' ? value : undefined
}

function isMultiple(value: number, step: number): boolean {
  const ratio = value / step
  return Math.abs(ratio - Math.round(ratio)) < 1e-9
}

function nameOf(shape: JsonShape): string {
  if (shape.kind === 'combined') return shape.criterion
  return 'isInteger' in shape && shape.isInteger === true ? 'integer' : shape.kind
}
