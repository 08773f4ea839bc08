/**
 * A JSON value as a span of its source text. Parsing would allocate an object for each element, which takes up to 70
 * times the size of the text, and would alter numbers. Nothing here recurses, and all of it takes linear time.
 * @source RFC 8259
 */
import { TextBuilder } from '../base/text-builder.ts'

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
    for (let depth = depthMax; depth > 0;) {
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
  readonly position: number

  /** @param position that of the first invalid token */
  constructor(text: string, position: number) {
    super(syntaxErrorOf(text, position))
    this.position = position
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

export class JsonSpan {
  readonly source: string
  readonly start: number
  readonly end: number
  readonly depth: number

  /** @param depth the levels of lists and objects; 0 for any other value */
  constructor(source: string, start: number, end: number, depth: number) {
    this.source = source
    this.start = start
    this.end = end
    this.depth = depth
  }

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
   * Removes the whitespace, and keeps numbers, names and their order as they were written. Strings get the escapes of
   * JSON.stringify, so that a key has the same bytes whichever library has written the request.
   */
  compact(): string {
    const { source } = this
    const output = new TextBuilder()
    const tokens = new Tokens(source, this.start, this.end)
    // Adjacent tokens that need no change are copied together.
    let runStart = this.start
    let runEnd = runStart
    for (let code = tokens.next(); code !== noToken; code = tokens.next()) {
      const isRewritten = code === quote && /[\\\p{Surrogate}]/u.test(tokens.token)
      if (isRewritten || tokens.start > runEnd) {
        output.add(source.slice(runStart, runEnd))
        if (isRewritten) output.add(JSON.stringify(tokens.string))
        runStart = isRewritten ? tokens.end : tokens.start
      }
      runEnd = tokens.end
    }
    output.add(source.slice(runStart, runEnd))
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
