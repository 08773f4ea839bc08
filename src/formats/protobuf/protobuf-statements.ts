/**
 * The statements of a .proto file, with what protobufjs loses: their order, and the values of custom options. Only the
 * syntax of options is checked here; protobufjs checks the rest.
 * @source https://protobuf.dev/reference/protobuf/textformat-spec/
 */

/**
 * A token with the white space before it: comments, strings, names and numbers, and single characters. White space at
 * the end of a text belongs to none, and would be searched again from each of its characters: cut it off before.
 */
export const protobufTokens =
  /(\s*)(\/\/.*|\/\*[\s\S]*?\*\/|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[\d.]+[eE][+-]\d+|[\w.]+|\S)/g

const blockKinds = ['message', 'enum', 'oneof', 'extend', 'service', 'rpc'] as const
const lineKinds = ['syntax', 'edition', 'package', 'import', 'reserved', 'extensions', 'rpc'] as const
/** The value of an enum counts as a field. */
export type Kind = (typeof blockKinds)[number] | (typeof lineKinds)[number] | 'option' | 'group' | 'field'

export interface Statement {
  readonly kind: Kind
  /** The tokens before its options or its block. */
  readonly words: readonly string[]
  /** The options in its brackets, or the one that an `option` statement sets. */
  readonly options: readonly Option[]
  readonly body: readonly Statement[] | null
}

/** A literal, a list, or a message with each value that it gives to a field. */
export type OptionValue = string | OptionValue[] | Map<string, OptionValue[]>

export interface Option {
  /** For example `(a.b).c`. */
  readonly name: string
  readonly value: OptionValue
  /** The first token of the value, as it was written. */
  readonly literal: string
}

const depthMax = 100

export class StatementTree {
  readonly statements: readonly Statement[]
  /** The source for protobufjs, with `(optionN) = 0` in place of `hiddenOptions[N]`. Lines keep their numbers. */
  plainSource = ''
  /**
   * Custom options, lists, messages and defaults. protobufjs rejects much of their syntax, drops repeated values, and
   * rounds integers.
   */
  readonly hiddenOptions: Option[] = []
  /** The error of the first malformed option. A serde can ignore it, as custom options do not change the encoding. */
  optionError: unknown = null
  readonly #source: string
  readonly #tokens: { readonly text: string; readonly start: number }[] = []
  #at = 0
  /** The length of the source that `plainSource` covers. */
  #copied = 0

  constructor(source: string) {
    this.#source = source
    for (const { 1: space = '', 2: text = '', index } of source.trimEnd().matchAll(protobufTokens))
      if (!/^\/[/*]/.test(text)) this.#tokens.push({ text, start: index + space.length })
    this.statements = this.#block()
    this.plainSource += source.slice(this.#copied)
  }

  #block(): Statement[] {
    const body: Statement[] = []
    while (this.#peek() !== '' && !this.#accept('}')) if (!this.#accept(';')) body.push(this.#statement())
    return body
  }

  #statement(): Statement {
    const words = [this.#next()]
    // The value of an enum may be named `option`.
    if (words[0] === 'option' && this.#peek() !== '=')
      return { kind: 'option', words: [], options: [this.#option()], body: null }
    while (!['', ';', '[', '{', '}'].includes(this.#peek()))
      words.push(this.#isAtString() ? this.#scalar() : plainNumber(this.#next(), words.at(-1)))
    const options: Option[] = []
    while (this.#accept('[') || this.#accept(',')) options.push(this.#option())
    this.#accept(']')
    const body = this.#accept('{') ? this.#block() : null
    return { kind: kindOf(words, body !== null), words, options, body }
  }

  #option(): Option {
    const [first, start] = [this.#at, this.#position]
    let option: Option = { name: this.#peek(), value: '', literal: '' }
    try {
      option = { name: this.#optionName(), literal: this.#peek(), value: this.#value(0) }
    } catch (error) {
      this.optionError ??= error
      this.#at = first
      for (let depth = 0; this.#peek() !== '' && (depth > 0 || !';,]'.includes(this.#peek())); this.#at++)
        depth += Number('{[<'.includes(this.#peek())) - Number('}]>'.includes(this.#peek()))
    }
    const values = ([option.value] as unknown[]).flat(depthMax)
    const isLiteral = values.length === 1 && typeof values[0] === 'string'
    // The features of an edition change the encoding, so protobufjs must see them.
    if (
      option.name.includes('(') ||
      option.name === 'default' ||
      (!isLiteral && option.name !== 'features')
    ) {
      const lineFeeds = this.#source.slice(start, this.#position).replace(/[^\n]/g, '')
      this.plainSource += `${this.#source.slice(this.#copied, start)} (option${this.hiddenOptions.length}) = 0${lineFeeds}`
      this.hiddenOptions.push(option)
      this.#copied = this.#position
    }
    return option
  }

  #optionName(): string {
    let name = ''
    do name += this.#accept('(') ? `(${this.#word()}${this.#expect(')')}` : this.#word()
    while (/^[(.]/.test(this.#peek()))
    this.#expect('=')
    return name
  }

  #value(depth: number): OptionValue {
    if (depth > depthMax) throw new Error(`an option is nested deeper than ${depthMax} levels`)
    if (this.#accept('{')) return this.#message('}', depth)
    if (this.#accept('<')) return this.#message('>', depth)
    if (!this.#accept('[')) return this.#scalar()
    const items: OptionValue[] = []
    while (!this.#accept(']')) {
      items.push(this.#value(depth + 1))
      if (this.#peek() !== ']') this.#expect(',')
    }
    return items
  }

  #message(end: string, depth: number): OptionValue {
    const fields = new Map<string, OptionValue[]>()
    while (!this.#accept(end)) {
      const name = this.#fieldName()
      this.#accept(':')
      if (!fields.has(name)) fields.set(name, [])
      fields.get(name)?.push(this.#value(depth + 1))
      if (!this.#accept(',')) this.#accept(';')
    }
    return fields
  }

  /** Reads a field name: `name`, an extension such as `[pkg.name]`, or a type URL such as `[host/pkg.Type]`. */
  #fieldName(): string {
    if (!this.#accept('[')) return this.#word()
    let name = this.#word()
    while (this.#accept('/')) name += `/${this.#word()}`
    return `[${name}${this.#expect(']')}`
  }

  #scalar(): string {
    if (this.#accept('-')) return `-${this.#word()}`
    if (this.#accept('+') || !this.#isAtString()) return this.#word()
    let content = ''
    // Adjacent strings are one string.
    while (this.#isAtString()) content += this.#next().slice(1, -1)
    return `"${content.replace(/\\.|"/gs, (part) => (part === '"' ? '\\"' : part === "\\'" ? "'" : part))}"`
  }

  #word(): string {
    return /^[\w.]/.test(this.#peek()) ? this.#next() : this.#fail('a name or a value')
  }

  #expect(text: string): string {
    return this.#accept(text) ? text : this.#fail(`'${text}'`)
  }

  #fail(expected: string): never {
    // Count lines only once, because a source may have thousands of malformed options.
    if (this.optionError !== null) throw this.optionError
    const line = this.#source.slice(0, this.#position).split('\n').length
    throw new Error(`illegal token '${this.#peek()}' in an option, ${expected} expected (line ${line})`)
  }

  #isAtString(): boolean {
    return /^["']./s.test(this.#peek())
  }

  get #position(): number {
    return this.#tokens[this.#at]?.start ?? this.#source.length
  }

  /** The empty token is the end of the source. */
  #peek(): string {
    return this.#tokens[this.#at]?.text ?? ''
  }

  #next(): string {
    return this.#tokens[this.#at++]?.text ?? ''
  }

  #accept(text: string): boolean {
    return this.#peek() === text && this.#next() === text
  }
}

export const statementName = ({ words }: Statement): string =>
  (words.includes('=') ? words[words.indexOf('=') - 1] : words.at(-1)) ?? ''
export const isMap = ({ kind, words }: Statement): boolean => kind === 'field' && words[1] === '<'

function kindOf(words: readonly string[], hasBody: boolean): Kind {
  // A block may start with its visibility, as in `export message`.
  if (hasBody && !words.includes('='))
    return blockKinds.find((kind) => words.slice(0, 2).includes(kind)) ?? 'field'
  if (hasBody) return words.includes('group') ? 'group' : 'field'
  // The value of an enum may be named like a keyword.
  const isNumbered = words.includes('=') && /^\d/.test(words.at(-1) ?? '')
  return lineKinds.find((kind) => kind === words[0] && !isNumbered) ?? 'field'
}

const fieldNumberMax = 2 ** 29 - 1

/** Writes a hexadecimal or octal number in decimal, and the highest field number at the end of a range as `max`. */
function plainNumber(word: string, previous: string | undefined): string {
  if (!/^(0x[\da-f]+|\d+)$/i.test(word)) return word
  const number = /^0\d/.test(word) ? Number.parseInt(word, 8) : Number(word)
  return previous === 'to' && number === fieldNumberMax ? 'max' : String(number)
}
