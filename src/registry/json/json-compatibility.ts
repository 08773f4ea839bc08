/**
 * Whether JSON that a writer's schema allows is allowed by a reader's schema, too, and if not, what breaks
 * it. Confluent's rules: a property may be added only where the writer's schema does not allow other
 * properties (a closed content model). Where a rule cannot decide, the schemas count as incompatible, and the message
 * says so.
 * @source io.confluent.kafka.schemaregistry.json.diff, SchemaDiff and its like
 */
import { type Json, rewriteExactly, rewriteJson, sortedJson } from '../json-text.ts'
import type { SchemaType } from '../schema-type.ts'
import {
  compareKeywords,
  dependenciesOf,
  itemsOf,
  objectAt,
  otherPropertiesOf,
  type Problem,
  problem,
  requiredOf,
} from './json-keywords.ts'
import { isObject, type JsonSchema, ownValue, parseJsonSchema } from './json-schema.ts'
import { type Combined, type JsonShape, type Simple, shapeOf } from './json-shapes.ts'
import { jsonCodec } from './json-values.ts'
import { matchParts } from './part-matching.ts'
import { isCostly, matchingNames } from './pattern-match.ts'
import { RecursiveCheck, TooLarge } from './recursive-check.ts'

/** The limit on problems for one pair of subschemas, because one that is used in many places multiplies them. */
const problemsMax = 100
/** How many comparisons a pattern that may backtrack counts as, towards the limit on work. */
const costlyPatternSteps = 2_000

export const jsonSchema: SchemaType<JsonSchema> = {
  parse: parseJsonSchema,
  meaning: ({ text }) => rewriteJson(text, sortedJson),
  normalize: ({ text }) => rewriteExactly(text, sortedJson),
  codec: jsonCodec,
  fieldNames: ({ root: { json } }) =>
    isObject(json) && isObject(json.properties) ? Object.keys(json.properties) : [],
  incompatibilities(reader, writer) {
    try {
      const problems = new Comparison().run(
        shapeOf(reader, reader.root.json),
        shapeOf(writer, writer.root.json),
      )
      return problems.map(({ path, text }) => `${text} at '#${path || '/'}'`)
    } catch (error) {
      if (error instanceof TooLarge) return ['the schemas are too large to be compared']
      throw error
    }
  },
}

class Comparison {
  readonly #check = new RecursiveCheck<JsonShape, Problem>((reader, writer) =>
    this.#compareOnce(reader, writer).slice(0, problemsMax),
  )

  run(reader: JsonShape, writer: JsonShape): readonly Problem[] {
    return this.#check.run(reader, writer)
  }

  #compare(reader: JsonShape, writer: JsonShape): readonly Problem[] {
    this.#check.spend(1)
    // Compare scalars directly, because caching the result would cost more than the comparison.
    return isScalar(reader) && isScalar(writer)
      ? this.#compareOnce(reader, writer)
      : this.#check.pair(reader, writer)
  }

  #fits(reader: JsonShape, writer: JsonShape): boolean {
    return this.#compare(reader, writer).length === 0
  }

  /** Compares a subschema of each shape. */
  #inner(
    reader: Simple,
    now: Json | undefined,
    writer: Simple,
    before: Json | undefined,
  ): readonly Problem[] {
    return this.#compare(shapeOf(reader.schema, now), shapeOf(writer.schema, before))
  }

  #keyword(name: string, reader: Simple, writer: Simple): readonly Problem[] {
    return below(`/${name}`, this.#inner(reader, reader.keywords[name], writer, writer.keywords[name]))
  }

  #compareOnce(reader: JsonShape, writer: JsonShape): readonly Problem[] {
    if (reader.kind === 'anything' || writer.kind === 'nothing') return []
    if (reader.kind === 'combined' && writer.kind === 'combined') {
      const problems = this.#compareCombined(reader, writer)
      return problems.length === 0 || this.#fitsAcrossLevels(reader, writer) ? [] : problems
    }
    if (reader.kind === 'combined') {
      if (reader.criterion === 'allOf' || reader.parts.length === 1)
        return reader.parts.flatMap((part) => this.#compare(part, writer))
      if (reader.parts.some((part) => this.#fits(part, writer))) return []
      return [problem(`${reader.criterion} has no choice that allows ${nameOf(writer)}`)]
    }
    if (writer.kind === 'combined') {
      // A value of an `allOf` meets each of its parts, so it is enough that one part fits the reader.
      if (writer.criterion === 'allOf' && writer.parts.some((part) => this.#fits(reader, part))) return []
      return writer.parts.flatMap((part) => this.#compare(reader, part))
    }
    if ('keywords' in reader && 'keywords' in writer) {
      if (reader.kind === writer.kind)
        return [...compareKeywords(reader, writer), ...this.#compareInner(reader, writer)]
      // Kafka Connect writes a decimal as a number or as base64, and reads both.
      if ([reader, writer].every(({ keywords }) => keywords['connect.type'] === 'bytes')) return []
    }
    return [problem(`the type has changed from ${nameOf(writer)} to ${nameOf(reader)}`)]
  }

  #compareInner(reader: Simple, writer: Simple): readonly Problem[] {
    switch (reader.kind) {
      case 'object':
        return [
          ...this.#compareProperties(reader, writer),
          ...this.#compareDependencies(reader, writer),
          ...this.#compareOtherProperties(reader, writer),
          ...this.#keyword('propertyNames', reader, writer),
        ]
      case 'array':
        return [...this.#compareItems(reader, writer), ...this.#compareContains(reader, writer)]
      case 'not':
        // What is forbidden may only shrink, so the roles are exchanged.
        if (this.#keyword('not', writer, reader).length === 0) return []
        return [problem("more values are forbidden by 'not'", '/not')]
      case 'if':
        if (this.#keyword('if', reader, writer).length + this.#keyword('if', writer, reader).length > 0)
          return [problem('the condition has changed, which may reject old data (not decidable)', '/if')]
        return [...this.#keyword('then', reader, writer), ...this.#keyword('else', reader, writer)]
      default:
        return []
    }
  }

  #compareCombined(reader: Combined, writer: Combined): readonly Problem[] {
    const [now, before] = [reader.parts.length, writer.parts.length]
    const isAllowed =
      reader.criterion === writer.criterion ||
      reader.criterion === 'anyOf' ||
      (before === 1 && (reader.criterion === 'oneOf' || now === 1)) ||
      (now === 1 && writer.criterion === 'allOf')
    if (!isAllowed) return [problem(`${writer.criterion} has changed to ${reader.criterion}`)]
    if (now > before && reader.criterion === 'allOf') return [problem('values must meet more conditions')]
    if (now < before && writer.criterion !== 'allOf')
      return [problem(`${reader.criterion} has fewer choices`)]
    const lostMax = Math.max(0, before - now)
    const { lost, free } = matchParts(reader.parts, writer.parts, lostMax, (one, other) =>
      this.#fits(one, other),
    )
    if (lost.length <= lostMax) return []
    // Give the detailed reason where exactly one unmatched part of the reader has the kind of the lost part.
    const reasons = lost.flatMap((part) => {
      const [same, other] = free.filter(({ kind }) => kind === part.kind)
      return same === undefined || other !== undefined ? [] : this.#compare(same, part)
    })
    return reasons.length > 0 ? reasons : [problem(`${reader.criterion} has other parts`)]
  }

  /** Covers a combination that has moved into or out of another, as when an enum of strings becomes nullable. */
  #fitsAcrossLevels(reader: Combined, writer: Combined): boolean {
    if (reader.criterion === 'allOf' && writer.criterion !== 'allOf')
      return reader.parts.every((part) => this.#fits(part, writer))
    if (reader.criterion === 'allOf') return false
    const isNested = (part: JsonShape): boolean =>
      part.kind === 'combined' && part.criterion === writer.criterion
    if (writer.criterion !== 'allOf')
      return reader.parts.some((part) => isNested(part) && this.#fits(part, writer))
    return (
      reader.parts.some((part) => this.#fits(part, writer)) ||
      writer.parts.some((part) => this.#fits(reader, part))
    )
  }

  #compareProperties(reader: Simple, writer: Simple): readonly Problem[] {
    const [readerProperties, writerProperties] = [
      objectAt(reader, 'properties'),
      objectAt(writer, 'properties'),
    ]
    const names = [...new Set([...Object.keys(writerProperties), ...Object.keys(readerProperties)])]
    const [ofReader, ofWriter] = [this.#propertySchemas(reader, names), this.#propertySchemas(writer, names)]
    const [required, wasRequired] = [requiredOf(reader), requiredOf(writer)]
    return names.flatMap((name) => {
      const [now, before] = [ofReader(name), ofWriter(name)]
      const inner = this.#inner(reader, now, writer, before)
      const at = (text: string): Problem[] => [
        problem(`the property '${name}' ${text}`, `/properties/${name}`),
      ]
      if (inner.length === 0) {
        const isNewlyRequired =
          Object.hasOwn(readerProperties, name) && required.has(name) && !wasRequired.has(name)
        return isNewlyRequired && !hasDefault(reader, now)
          ? at('has become required and has no default value')
          : []
      }
      if (before === true && !Object.hasOwn(writerProperties, name))
        return at(
          "is new, but the other schema already allows it with any value, because its 'additionalProperties' is not false",
        )
      return now === false
        ? at('was removed, and no others are allowed')
        : below(`/properties/${name}`, inner)
    })
  }

  /** Returns a lookup for each property's schema: by name, else by pattern, else the rule for all other properties. */
  #propertySchemas(shape: Simple, names: readonly string[]): (name: string) => Json {
    const properties = objectAt(shape, 'properties')
    const unnamed = names.filter((name) => !Object.hasOwn(properties, name))
    const patterns = unnamed.length === 0 ? [] : Object.entries(objectAt(shape, 'patternProperties'))
    const matched = patterns.map(([pattern, json]) => {
      this.#check.spend(unnamed.length + (isCostly(pattern) ? costlyPatternSteps : 0))
      return { found: matchingNames(pattern, unnamed), json }
    })
    return (name) =>
      ownValue(properties, name) ??
      matched.find(({ found }) => found.has(name))?.json ??
      otherPropertiesOf(shape)
  }

  #compareOtherProperties(reader: Simple, writer: Simple): readonly Problem[] {
    const [now, before] = [otherPropertiesOf(reader), otherPropertiesOf(writer)]
    const [ofReader, ofWriter] = [
      objectAt(reader, 'patternProperties'),
      objectAt(writer, 'patternProperties'),
    ]
    const patterns = Object.keys({ ...ofReader, ...ofWriter }).flatMap((pattern) =>
      below(
        `/patternProperties/${pattern}`,
        this.#inner(
          reader,
          ownValue(ofReader, pattern) ?? now,
          writer,
          ownValue(ofWriter, pattern) ?? before,
        ),
      ),
    )
    const inner = this.#inner(reader, now, writer, before)
    const others =
      now === false && inner.length > 0 ? [problem('other properties are no longer allowed')] : inner
    const keyword =
      'additionalProperties' in reader.keywords ? 'additionalProperties' : 'unevaluatedProperties'
    return [...patterns, ...below(`/${keyword}`, others)]
  }

  #compareDependencies(reader: Simple, writer: Simple): readonly Problem[] {
    const written = dependenciesOf(writer)
    const lists = new Map(written.filter(([, json]) => Array.isArray(json)))
    const schemas = new Map(written.filter(([, json]) => !Array.isArray(json)))
    return dependenciesOf(reader).flatMap(([name, json]) => {
      const path = `/dependencies/${name}`
      if (Array.isArray(json)) {
        const known = new Set([lists.get(name)].flat())
        return json.every((other) => known.has(other))
          ? []
          : [problem(`'${name}' has new dependent properties`, path)]
      }
      if (!schemas.has(name)) return [problem(`'${name}' has a new condition`, path)]
      return below(path, this.#inner(reader, json, writer, schemas.get(name)))
    })
  }

  #compareItems(reader: Simple, writer: Simple): readonly Problem[] {
    const [now, before] = [itemsOf(reader), itemsOf(writer)]
    const compareAt = (index: number): readonly Problem[] =>
      this.#inner(reader, now.first[index] ?? now.rest, writer, before.first[index] ?? before.rest)
    const count = Math.max(now.first.length, before.first.length)
    const listed = Array.from({ length: count }, (_, index) => below(`/items/${index}`, compareAt(index)))
    return [...listed.flat(), ...below('/items', compareAt(count))]
  }

  #compareContains(reader: Simple, writer: Simple): readonly Problem[] {
    if (reader.keywords.contains === undefined) return []
    const { contains, minContains } = writer.keywords
    if (contains === undefined || (minContains === 0 && reader.keywords.minContains !== 0))
      return [problem('an item of this kind is required now', '/contains')]
    // With `maxContains` the schema must not widen either, because too many items might then match it.
    const wider = reader.keywords.maxContains === undefined ? [] : this.#keyword('contains', writer, reader)
    return [...this.#keyword('contains', reader, writer), ...wider]
  }
}

const isScalar = ({ kind }: JsonShape): boolean =>
  ['string', 'number', 'boolean', 'null', 'anything', 'nothing'].includes(kind)

const below = (path: string, problems: readonly Problem[]): Problem[] =>
  problems.map((inner) => ({ path: path + inner.path, text: inner.text }))

function hasDefault({ schema }: Simple, json: Json): boolean {
  return (
    isObject(json) &&
    [json, schema.targets.get(json)].some((one) => isObject(one) && one.default !== undefined)
  )
}

function nameOf(shape: JsonShape): string {
  if (shape.kind === 'combined') return shape.criterion
  return 'isInteger' in shape && shape.isInteger === true ? 'integer' : shape.kind
}
