/**
 * The notation of JAAS, in which Kafka's brokers and clients are given their passwords:
 *
 *     KafkaServer {
 *       org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";
 *     };
 *
 * A file has such sections; `sasl.jaas.config` has the content of one. Errors name a position and never quote the
 * text, because after a misplaced quote any part of it may be a password.
 * @source javax.security.auth.login.Configuration, java.io.StreamTokenizer
 */
import { Refused } from '../base/errors.ts'

export interface LoginModule {
  /** The name of its Java class. */
  readonly name: string
  readonly options: ReadonlyMap<string, string>
}

/** Java also takes the name of a JAAS file as a URL, and after a second equals sign, which makes it the only one. */
export const jaasFilePath = (name: string): string => name.replace(/^=?(file:(\/\/)?)?/, '')

/** Parses the value of `sasl.jaas.config`. @throws Refused INVALID_CONFIG */
export function parseJaasConfig(text: string): LoginModule[] {
  const tokens = new Tokens(text, 'value')
  const modules = [loginModule(tokens)]
  while (!tokens.accept('end')) modules.push(loginModule(tokens))
  return modules
}

/** Parses a file into its sections, by name. @throws Refused INVALID_CONFIG */
export function parseJaasFile(text: string): Map<string, LoginModule[]> {
  const tokens = new Tokens(text, 'file')
  const sections = new Map<string, LoginModule[]>()
  while (!tokens.accept('end')) {
    const name = tokens.expect('text', 'the name of a section')
    if (sections.has(name)) throw tokens.error('this section has the same name as an earlier one')
    tokens.expect('{', "'{'")
    const modules: LoginModule[] = []
    while (!tokens.accept('}')) modules.push(loginModule(tokens))
    tokens.expect(';', "';' after '}'")
    sections.set(name, modules)
  }
  return sections
}

function loginModule(tokens: Tokens): LoginModule {
  const name = tokens.expect('text', 'the class of a login module')
  const flags = 'required, requisite, sufficient or optional'
  if (!/^(required|requisite|sufficient|optional)$/i.test(tokens.expect('text', flags)))
    throw tokens.error(`expected ${flags}`)
  const options = new Map<string, string>()
  while (!tokens.accept(';')) {
    const key = tokens.expect('text', `name="value" or ';'`)
    tokens.expect('=', "'=' after the name of an option")
    options.set(key, tokens.expect('text', 'the value of an option'))
  }
  return { name, options }
}

type TokenKind = 'text' | '=' | ';' | '{' | '}' | 'end'

/** Braces delimit the sections of a file, and are ordinary characters in a value. */
const words = { file: /[^\s"'=;/{}]+/y, value: /[^\s"'=;/]+/y }
const blank = /\s+|\/\/.*/y
const escapeSequence = /\\([0-3][0-7]{0,2}|[4-7][0-7]?|.)/gs
const escapes: { readonly [letter: string]: string } = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
}

class Tokens {
  readonly #text: string
  readonly #form: keyof typeof words
  #start = 0
  #end = 0
  /** The token that has been read and not yet accepted. */
  #next: { readonly kind: TokenKind; readonly text: string } | null = null

  constructor(text: string, form: keyof typeof words) {
    this.#text = text
    this.#form = form
  }

  accept(kind: TokenKind): boolean {
    this.#next ??= this.#read()
    if (this.#next.kind !== kind) return false
    this.#next = null
    return true
  }

  expect(kind: TokenKind, description: string): string {
    const token = this.#next ?? this.#read()
    this.#next = null
    if (token.kind === kind) return token.text
    if (token.kind !== 'end') throw this.error(`expected ${description}`)
    const hint =
      this.#form === 'value' && this.#start > 0
        ? '; a line continues only if a backslash is its very last character'
        : ''
    throw this.error(`expected ${description}, but the text ends${hint}`)
  }

  /** An error at the token that was read last. */
  error(what: string): Refused {
    const lines = this.#text.slice(0, this.#start).split(/\r\n?|\n/)
    const column = (lines.at(-1)?.length ?? 0) + 1
    const hint = lines.at(-1)?.trimStart().startsWith('#') ? '; a comment starts with //, not with #' : ''
    return new Refused('INVALID_CONFIG', `line ${lines.length}, column ${column}: ${what}${hint}`)
  }

  #read(): { kind: TokenKind; text: string } {
    this.#skipBlanks()
    const first = this.#text[this.#start]
    if (first === undefined) return { kind: 'end', text: '' }
    if (first === '"' || first === "'") return { kind: 'text', text: this.#quoted(first) }
    if (first === '/') throw this.error("a value that contains '/' must be in quotes")
    if (this.#advance(words[this.#form]))
      return { kind: 'text', text: this.#text.slice(this.#start, this.#end) }
    this.#end++
    return { kind: first as TokenKind, text: first }
  }

  #skipBlanks(): void {
    for (;;) {
      this.#start = this.#end
      if (this.#advance(blank)) continue
      if (!this.#text.startsWith('/*', this.#start)) return
      const close = this.#text.indexOf('*/', this.#start + 2)
      if (close < 0) throw this.error('this comment is not closed')
      this.#end = close + 2
    }
  }

  #advance(pattern: RegExp): boolean {
    pattern.lastIndex = this.#end
    if (!pattern.test(this.#text)) return false
    this.#end = pattern.lastIndex
    return true
  }

  #quoted(quote: string): string {
    let at = this.#start + 1
    for (let char = this.#text[at]; char !== quote; char = this.#text[at]) {
      if (char === undefined || char === '\n' || char === '\r')
        throw this.error('this quote is not closed on its line')
      at += char === '\\' ? 2 : 1
    }
    this.#end = at + 1
    const raw = this.#text.slice(this.#start + 1, at)
    // Reject `${...}` placeholders in files. Java substitutes them, while here the placeholder would become the
    // password.
    if (this.#form === 'file' && /\$\{[^${}]*\}/.test(raw))
      throw this.error('Java system properties are not substituted: write the value itself')
    return raw.replace(escapeSequence, (_, escaped: string) =>
      /^[0-7]/.test(escaped)
        ? String.fromCharCode(Number.parseInt(escaped, 8))
        : (escapes[escaped] ?? escaped),
    )
  }
}
