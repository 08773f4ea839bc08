/** Pairs the parts of two combined schemas, such as the choices of a `oneOf`. */
import type { Json } from '../json-text.ts'
import { objectAt } from './json-keywords.ts'
import { isObject } from './json-schema.ts'
import type { JsonShape } from './json-shapes.ts'

export interface Matching {
  /** The writer's parts without a partner. The search stops when there are more than `lostMax`. */
  readonly lost: readonly JsonShape[]
  /** The reader's parts without a partner. */
  readonly free: readonly JsonShape[]
}

/**
 * Finds a maximum matching with augmenting paths. Each part is first compared with its likely successor, so that the
 * cost is linear when most parts have one.
 * @param lostMax the number of the writer's parts that may remain without a partner
 */
export function matchParts(
  readers: readonly JsonShape[],
  writers: readonly JsonShape[],
  lostMax: number,
  fits: (reader: JsonShape, writer: JsonShape) => boolean,
): Matching {
  /** The writer's part for each index of the reader's. */
  const partners = new Map<number, JsonShape>()
  const bySignature = new Map<string, number[]>()
  for (const [index, part] of [...readers.entries()].reverse()) {
    const signature = signatureOf(part)
    const indexes = bySignature.get(signature) ?? []
    bySignature.set(signature, indexes)
    indexes.push(index)
  }
  const unplaced = writers.filter((writer) => {
    const index = bySignature.get(signatureOf(writer))?.pop()
    if (index === undefined || !fits(readers[index] as JsonShape, writer)) return true
    partners.set(index, writer)
    return false
  })
  const place = (writer: JsonShape, tried: Set<number>): boolean => {
    let index = readers.findIndex((reader, at) => !partners.has(at) && fits(reader, writer))
    if (index < 0) {
      index = readers.findIndex((reader, at) => {
        const rival = partners.get(at)
        return rival !== undefined && !tried.has(at) && fits(reader, writer) && place(rival, tried.add(at))
      })
    }
    if (index >= 0) partners.set(index, writer)
    return index >= 0
  }
  const lost: JsonShape[] = []
  for (const writer of unplaced) if (lost.length <= lostMax && !place(writer, new Set())) lost.push(writer)
  return { lost, free: readers.filter((_, index) => !partners.has(index)) }
}

/** Identifies a part by what edits rarely change: title, constants, and the discriminator or else first property. */
function signatureOf(shape: JsonShape): string {
  if (shape.kind === 'combined') return JSON.stringify(shape.parts.map(ownSignatureOf))
  return JSON.stringify(ownSignatureOf(shape))
}

function ownSignatureOf(shape: JsonShape): unknown {
  if (!('keywords' in shape)) return shape.kind
  const properties = Object.entries(objectAt(shape, 'properties'))
  const constants = properties.map(([, json]) => constantOf(json)).filter((value) => value !== undefined)
  const { kind, keywords } = shape
  return [kind, keywords.title, constantOf(keywords), constants.length > 0 ? constants : properties[0]?.[0]]
}

function constantOf(json: Json): Json | undefined {
  if (!isObject(json)) return undefined
  return Array.isArray(json.enum) && json.enum.length === 1 ? json.enum[0] : json.const
}
