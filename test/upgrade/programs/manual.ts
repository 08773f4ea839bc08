/** The pages for users in a checkout, and their code blocks. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

export interface Block {
  /** PAGE:LINE */
  readonly place: string
  readonly language: string
  readonly code: string
  /** The content of a `text` block that comes next. */
  readonly output: string | null
  /** The content of a `yaml` block just before it, whose first line names a file that this block applies. */
  readonly input: string | null
}

export interface Page {
  readonly path: string
  readonly text: string
  /** Those with a program or with commands. */
  readonly blocks: readonly Block[]
}

/** A block that starts with a brace shows a value. */
export const isProgram = ({ language, code }: Block): boolean =>
  (language === 'js' || language === 'ts') && !code.startsWith('{')

export function manualOf(checkout: string): Page[] {
  const docs = readdirSync(join(checkout, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md') && !/^(internals|decisions|contributing)/.test(name))
    .map((name) => `docs/${name}`)
  const examples = ['examples/bugs/README.md'].filter((path) => existsSync(join(checkout, path)))
  return ['README.md', 'docker/README.md', ...docs.sort(), ...examples].map((path) =>
    pageOf(path, readFileSync(join(checkout, path), 'utf8')),
  )
}

export function pageOf(path: string, text: string): Page {
  const matches = [...text.matchAll(/^```(\w*)\n(.*?)^```$/gms)]
  const blocks = matches.map(({ 0: whole, 1: language = '', 2: code = '', index }, at): Block => {
    const [, nextLanguage, nextCode = ''] = matches[at + 1] ?? []
    const hasOutput =
      nextLanguage === 'text' && !/^#+ /m.test(text.slice(index + whole.length, matches[at + 1]?.index))
    const place = `${path}:${text.slice(0, index).split('\n').length}`
    const [, , previousCode = ''] = matches[at - 1] ?? []
    const [, file] = /^# (\S+\.yaml)\n/.exec(previousCode) ?? []
    const hasInput = file !== undefined && code.includes(`lograft apply ${file}`)
    return {
      place,
      language,
      code,
      output: hasOutput ? nextCode : null,
      input: hasInput ? previousCode : null,
    }
  })
  return { path, text, blocks: blocks.filter(({ language }) => /^(js|ts|sh|console)$/.test(language)) }
}
