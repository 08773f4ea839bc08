/**
 * A JSON value as a span of its source text. Parsing would allocate an object for each element, which takes up to 70
 * times the size of the text, and would alter numbers. Nothing here recurses, and all of it takes linear time.
 * @source RFC 8259
 */
import { TextBuilder } from '../../base/text-builder.ts'

const [quote, comma, colon, backslash] = [0x22, 0x2c, 0x3a, 0x5c]
const [openList, closeList, openObject, closeObject] = [0x5b, 0x5d, 0x7b, 0x7d]
const noToken = -1

const isOpening = (code: number): boolean => code === openList || code === openObject
const isClosing = (code: number): boolean => code === closeList || code === closeObject

const [space, punctuation] = [1, 2]
/** The kind of each character that ends a word. */
const delimiters = new Uint8Array(0x10000)
for (const character of ' \t\r\n') delimiters[character.charCodeAt(0)] = space
for (const character of ',:[]{}') delimiters[character.charCodeAt(0)] = punctuation

/** Splits a range of text into punctuation, strings and words, without validating them. */
class Tokens {
  /** The current token. */
  start: number
  end: number
  readonly #text: string
  readonly #limit: number

  constructor(text: string, start: number, limit: number) {
    this.#text = text
    this.start = start
    this.end = start
    this.#limit = limit
  }

  /** Advances, and returns the first character of the token, or `noToken`. */
  next(): number {
    const text = this.#text
    const limit = this.#limit
    let at = this.end
    while (at < limit && delimiters[text.charCodeAt(at)] === space) at++
    this.start = at
    const first = at < limit ? text.charCodeAt(at++) : noToken
    if (first === quote) at = this.#stringEnd(at)
    else if (delimiters[first] === 0) while (at < limit && delimiters[text.charCodeAt(at)] === 0) at++
    this.end = at
    return first
  }

  /** Advances over a valid value. Returns null at the end of a list. */
  nextValue(): JsonSpan | null {
    const first = this.next()
    if (first === closeList) return null
    const text = this.#text
    let at = this.end
    let depthMax = isOpening(first) ? 1 : 0
    for (let depth = depthMax; depth > 0; ) {
      const code = text.charCodeAt(at++)
      if (code === quote) at = this.#stringEnd(at)
      else if (isOpening(code)) depthMax = Math.max(depthMax, ++depth)
      else if (isClosing(code)) depth--
    }
    this.end = at
    return new JsonSpan(text, this.start, at, depthMax)
  }

  get token(): string {
    return this.#text.slice(this.start, this.end)
  }

  /** The content of the current token, which is a valid string. */
  get string(): string {
    const { token } = this
    return token.includes('\\') ? JSON.parse(token) : token.slice(1, -1)
  }

  #stringEnd(from: number): number {
    const text = this.#text
    for (let at = text.indexOf('"', from); at >= 0; at = text.indexOf('"', at + 1)) {
      let backslashes = 0
      while (text.charCodeAt(at - backslashes - 1) === backslash) backslashes++
      if (backslashes % 2 === 0) return at + 1
    }
    return this.#limit
  }
}

export class InvalidJson extends SyntaxError {
  /** @param position that of the first invalid token */
  constructor(
    text: string,
    readonly position: number,
  ) {
    super(syntaxErrorOf(text, position))
  }
}

/** JSON.parse explains an error better, but first builds all the values before it. */
const explainedLengthMax = 1024 * 1024

function syntaxErrorOf(text: string, position: number): string {
  try {
    if (text.length <= explainedLengthMax) JSON.parse(text)
  } catch (error) {
    return (error as SyntaxError).message
  }
  return position === text.length
    ? 'Unexpected end of JSON input'
    : `Unexpected ${JSON.stringify(text.slice(position, position + 20))} in JSON at position ${position}`
}

/** Bounds the memory for open objects. JSON.stringify overflows its stack much earlier. */
const compactDepthMax = 30_000

export class JsonSpan {
  /** @param depth the levels of lists and objects; 0 for any other value */
  constructor(
    readonly source: string,
    readonly start: number,
    readonly end: number,
    readonly depth: number,
  ) {}

  /** @throws InvalidJson */
  static of(text: string): JsonSpan {
    return validate(text)
  }

  get text(): string {
    return this.source.slice(this.start, this.end)
  }

  get isList(): boolean {
    return this.source.charCodeAt(this.start) === openList
  }

  get isObject(): boolean {
    return this.source.charCodeAt(this.start) === openObject
  }

  /** The items of a list. */
  *items(): Generator<JsonSpan> {
    const tokens = new Tokens(this.source, this.start + 1, this.end)
    do {
      const item = tokens.nextValue()
      if (item !== null) yield item
    } while (tokens.next() === comma)
  }

  /** The members of an object, in the order of the text and with duplicates. */
  *members(): Generator<[name: string, value: JsonSpan]> {
    const tokens = new Tokens(this.source, this.start + 1, this.end)
    for (; tokens.next() === quote; tokens.next()) {
      const name = tokens.string
      tokens.next()
      const value = tokens.nextValue()
      if (value !== null) yield [name, value]
    }
  }

  /**
   * Returns what JSON.stringify would make of the parsed value, except that numbers stay as they were written.
   * @throws RangeError when it is nested too deeply
   */
  compact(): string {
    if (this.depth > compactDepthMax)
      throw new RangeError(`it is nested deeper than ${compactDepthMax} levels`)
    const { source } = this
    const reordered = reorderedObjects(this)
    const output = new TextBuilder()
    /** The ranges that remain to be written, last first. */
    const pending: Range[] = [[this.start, this.end]]
    for (let range = pending.pop(); range !== undefined; range = pending.pop()) {
      const tokens = new Tokens(source, ...range)
      // Adjacent tokens that need no change are copied together.
      let [runStart] = range
      let runEnd = runStart
      for (let code = tokens.next(); code !== noToken; code = tokens.next()) {
        const isRewritten = code === quote && /[\\\p{Surrogate}]/u.test(tokens.token)
        if (isRewritten || tokens.start > runEnd) {
          output.add(source.slice(runStart, runEnd))
          if (isRewritten) output.add(JSON.stringify(tokens.string))
          runStart = isRewritten ? tokens.end : tokens.start
        }
        runEnd = tokens.end
        const object = code === openObject ? reordered.get(tokens.start) : undefined
        if (object === undefined) continue
        pending.push([object.at(-1) ?? 0, range[1]])
        for (let at = object.length - 3; at >= 0; at -= 2)
          pending.push([object[at] ?? 0, object[at + 1] ?? 0])
        break
      }
      output.add(source.slice(runStart, runEnd))
    }
    return output.toString()
  }
}

/** Whether `compact` would leave valid JSON as it is. Nearly all texts are decided without that work. */
export function isCompact(text: string, parsed: unknown): boolean {
  if (/[ \t\r\n]/.test(text)) {
    const tokens = new Tokens(text, 0, text.length)
    for (let end = 0; tokens.next() !== noToken; end = tokens.end) if (tokens.start > end) return false
  }
  return JSON.stringify(parsed) === text || JsonSpan.of(text).compact() === text
}

/** Counts the items of all lists in a text, at any depth. Returns 0 unless the text is JSON. */
export function countListItems(text: string): number {
  try {
    validate(text)
  } catch {
    return 0
  }
  const tokens = new Tokens(text, 0, text.length)
  // A comma or an opening bracket begins an item or a member, unless a closing bracket follows. A member has a colon.
  let count = 0
  for (let code = tokens.next(), last = noToken; code !== noToken; last = code, code = tokens.next()) {
    if (code === comma || isOpening(code)) count++
    else if (code === colon || (isClosing(code) && isOpening(last))) count--
  }
  return count
}

type Range = readonly [start: number, end: number]

const word = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null|"[ !#-[\]-\uffff]*"/y

function validate(text: string): JsonSpan {
  const tokens = new Tokens(text, 0, text.length)
  const expect = (isValid: boolean): void => {
    if (!isValid) throw new InvalidJson(text, tokens.start)
  }
  const isScalar = (code: number): boolean => {
    word.lastIndex = tokens.start
    return (word.test(text) && word.lastIndex === tokens.end) || (code === quote && isJson(tokens.token))
  }
  /** For each open list or object, the bracket that closes it. */
  let closers = new Uint8Array(64)
  let [depth, depthMax] = [0, 0]
  let code = tokens.next()
  const { start } = tokens
  // Each round reads one value, or its opening bracket, and the brackets that close after it.
  for (;;) {
    if (depth > 0 && closers[depth - 1] === closeObject) {
      expect(code === quote && isScalar(code))
      expect(tokens.next() === colon)
      code = tokens.next()
    }
    if (isOpening(code)) {
      if (depth === closers.length) closers = Buffer.concat([closers, closers])
      closers[depth++] = code === openList ? closeList : closeObject
      depthMax = Math.max(depthMax, depth)
      code = tokens.next()
      if (code !== closers[depth - 1]) continue
      depth--
    } else expect(isScalar(code))
    for (; depth > 0; depth--) {
      code = tokens.next()
      if (code !== closers[depth - 1]) break
    }
    if (depth === 0) break
    expect(code === comma)
    code = tokens.next()
  }
  const { end } = tokens
  expect(tokens.next() === noToken)
  return new JsonSpan(text, start, end, depthMax)
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

interface OpenObject {
  readonly start: number
  readonly names: string[]
  /** The positions of the opening brace, and of the comma or brace after each member. */
  readonly separators: number[]
}

/**
 * Finds the objects that a parser changes: it keeps the last of equal names, and puts names that are integers first.
 * By the position of each, it returns the starts and ends of the ranges to write instead, and then that of its closing brace.
 */
function reorderedObjects({ source, start, end }: JsonSpan): Map<number, number[]> {
  const found = new Map<number, number[]>()
  const tokens = new Tokens(source, start, end)
  /** null stands for a list. */
  const open: (OpenObject | null)[] = []
  let object: OpenObject | null = null
  for (let code = tokens.next(); code !== noToken; code = tokens.next()) {
    if (isOpening(code)) {
      open.push(object)
      object = code === openList ? null : { start: tokens.start, names: [], separators: [tokens.start] }
    } else if (object !== null) {
      const { names, separators } = object
      if (code === quote && names.length < separators.length) names.push(tokens.string)
      else if (code === comma || code === closeObject) separators.push(tokens.start)
      const ranges = code === closeObject ? reorderedMembers(object) : null
      if (ranges !== null) found.set(object.start, ranges)
    }
    if (isClosing(code)) object = open.pop() ?? null
  }
  return found
}

/** @source ECMA-262, OrdinaryOwnPropertyKeys */
const arrayIndexEnd = 2 ** 32 - 1
const isArrayIndex = (name: string): boolean => /^(?:0|[1-9]\d*)$/.test(name) && Number(name) < arrayIndexEnd

function reorderedMembers({ names, separators }: OpenObject): number[] | null {
  if (names.length < 2) return null
  const lastOf = new Map<string, number>()
  for (const [index, name] of names.entries()) lastOf.set(name, index)
  if (lastOf.size === names.length && !names.some(isArrayIndex)) return null
  const rankOf = (name: string): number => (isArrayIndex(name) ? Number(name) : arrayIndexEnd)
  const order = [...lastOf.keys()].sort((a, b) => rankOf(a) - rankOf(b)).map((name) => lastOf.get(name) ?? 0)
  if (names.every((_, index) => order[index] === index)) return null
  const [, firstComma = 0] = separators
  const ranges: number[] = []
  for (const index of order) {
    if (ranges.length > 0) ranges.push(firstComma, firstComma + 1)
    ranges.push((separators[index] ?? 0) + 1, separators[index + 1] ?? 0)
  }
  return ranges.concat(separators.slice(-1))
}
