/**
 * Reads public classes and interfaces, with their TSDoc, from the source text, and writes them as Markdown. The compiler has
 * no API for this, but the formatter makes the text regular: members are indented by two spaces.
 */
import { readFileSync } from 'node:fs'
import { cell, markdownTable } from './markdown.ts'

export interface Member {
  readonly name: string
  /** The names of a method's parameters; null for a property. */
  readonly parameters: readonly string[] | null
  readonly doc: string
}

export interface Declaration {
  readonly name: string
  readonly base: string | undefined
  readonly doc: string
  readonly body: string
  readonly members: readonly Member[]
}

const docComment = String.raw`/\*\*((?:(?!\*/)[\s\S])*)\*/\n`
const declarationPattern = new RegExp(
  String.raw`^(?:${docComment})?export (?:interface|class) (\w+)([^{]*)\{\n([\s\S]*?)^\}`,
  'gm',
)
const memberPattern = new RegExp(
  String.raw`^(?:  ${docComment})?  (?:readonly |async |override )*(get )?([a-z]\w*)\??(?:<.*?>(?=\())?([:(])`,
  'gm',
)

/** Returns a look-up for what the entry points, and the modules that they name, declare. */
export function declarationsOf(...entryPoints: readonly string[]): Map<string, Declaration> {
  const files = entryPoints.flatMap((path) => {
    const entry = new URL(`../../${path}`, import.meta.url)
    const named = [...readFileSync(entry, 'utf8').matchAll(/ from '(\.[^']+)'/g)]
    return [entry.href, ...named.map(([, specifier = '']) => new URL(specifier, entry).href)]
  })
  const declarations = [...new Set(files)].flatMap((file) =>
    [...readFileSync(new URL(file), 'utf8').matchAll(declarationPattern)].map(
      ([, doc = '', name = '', heritage = '', body = '']): Declaration => ({
        name,
        base: /extends (\w+)/.exec(heritage.replace(/<.*?>/gs, ''))?.[1],
        doc: proseOf(doc),
        body,
        members: membersOf(body),
      }),
    ),
  )
  return new Map(declarations.map((declaration) => [declaration.name, declaration]))
}

function membersOf(body: string): Member[] {
  const members = [...body.matchAll(memberPattern)].flatMap((match) => {
    const [whole, doc = '', getter, name = '', opening] = match
    if (name === 'constructor' || doc.includes('@internal')) return []
    const isMethod = opening === '(' && getter === undefined
    const parameters = isMethod ? parametersOf(body.slice(match.index + whole.length)) : null
    return [{ name, parameters, doc: proseOf(doc) }]
  })
  // Of overloads, the first has the comment and the last has all parameters.
  return members
    .filter(({ name }, i) => members.findIndex((other) => other.name === name) === i)
    .map((member) => ({
      ...(members.filter(({ name }) => name === member.name).at(-1) ?? member),
      doc: member.doc,
    }))
}

/** @param text begins after the opening parenthesis */
function parametersOf(text: string): string[] {
  let depth = 0
  let outermost = ''
  for (const character of text.replaceAll('=>', '')) {
    if (')}]>'.includes(character) && --depth < 0) break
    if (depth === 0) outermost += character
    if ('({[<'.includes(character)) depth++
  }
  return outermost.split(',').flatMap((parameter) => {
    const name = /^\s*(\w+|\{)/.exec(parameter)?.[1]
    return name === undefined ? [] : [name === '{' ? 'options' : name]
  })
}

function proseOf(comment: string): string {
  return comment
    .replace(/^\s*\* ?/gm, '')
    .replace(/@source .*/g, '')
    .replace(/@throws ([^@]*?)\.?\s*$/, 'Throws $1.')
    .replace(/\s+/g, ' ')
    .trim()
}

/** A heading, the comment and a table of the members. With `defaults`, the table has those that are plain values. */
export function declarationSection(
  declarations: ReadonlyMap<string, Declaration>,
  name: string,
  defaults?: object,
): string {
  const declaration = declarations.get(name)
  if (declaration === undefined) throw new Error(`no entry point exports ${name}`)
  const { doc, base, members } = declaration
  const values = new Map<string, unknown>(Object.entries(defaults ?? {}))
  const rows = members.map(({ name, parameters, doc }) => [
    `\`${name}${parameters === null ? '' : `(${parameters.join(', ')})`}\``,
    ...(defaults === undefined ? [] : [literalOf(values.get(name))]),
    cell(doc),
  ])
  const inherited = declarations.get(base ?? '')?.members.map(({ name }) => `\`${name}\``)
  const inherits = inherited === undefined ? '' : `From \`${base}\` it has ${inherited.join(', ')}.`
  const head = ['member', ...(defaults === undefined ? [] : ['default']), 'meaning']
  return [`### ${name}`, `${doc} ${inherits}`.trim(), markdownTable(head, rows)].filter(Boolean).join('\n\n')
}

function literalOf(value: unknown): string {
  const text = Array.isArray(value) && value.every((item) => typeof item === 'string') ? value.join() : value
  return ['string', 'number', 'boolean'].includes(typeof text) && text !== '' ? `\`${String(text)}\`` : ''
}
