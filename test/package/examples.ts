/**
 * Reads the examples of a page of the manual. An example is a section with an `sh` block, its command, and with code
 * blocks whose first line is a comment that names a file. An example of a bug also has a `text` block with lines that
 * the failing command prints, where `...` stands for any text, and a `diff` block with the fix. Instead of having files
 * and a command, a section may link to files in examples/bugs, and quote from them.
 */
import { readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { root } from '../runner/tiers.ts'
import type { Files } from './installed.ts'

export interface Example {
  readonly title: string
  readonly command: string
  readonly files: Files
  readonly bug: { readonly failure: readonly string[]; readonly fixed: Files } | null
}

export function examplesOf(page: string, checkout = root): Example[] {
  const sections = readFileSync(join(checkout, page), 'utf8').split(/^## /m).slice(1)
  return sections.flatMap((section) => {
    const blocks = (language: string): string[] =>
      [...section.matchAll(new RegExp(`^\`\`\`(?:${language})\n([^]*?)^\`\`\`$`, 'gm'))].map(
        ([, code = '']) => code,
      )
    const files: Record<string, string> = Object.fromEntries(
      blocks('js|ts|jsonc|yaml').flatMap((code) => {
        const name = /^(?:\/\/|#) (\S+\.\w+)\n/.exec(code)?.[1]
        return name === undefined ? [] : [[name, code]]
      }),
    )
    const linked = [...section.matchAll(/\]\(([\w./]+\.m?js)\)/g)]
      .map(([, link = '']) => posix.join(posix.dirname(page), link))
      .filter((path) => path.startsWith('examples/bugs/'))
    for (const path of linked) files[posix.basename(path)] = readFileSync(join(checkout, path), 'utf8')
    for (const quote of linked.length > 0 ? blocks('js') : []) {
      if (!Object.values(files).some((code) => code.includes(quote)))
        throw new Error(`no file has:\n${quote}`)
    }
    const [[command = linked.length > 0 ? 'node --test' : undefined], [failure = ''], [diff]] = [
      blocks('sh'),
      blocks('text'),
      blocks('diff'),
    ]
    if (command === undefined || Object.keys(files).length === 0) return []
    if (Object.entries(files).some(([name, code]) => name.endsWith('.js') && /^import /m.test(code)))
      files['package.json'] = '{ "type": "module" }'
    const bug =
      diff === undefined
        ? null
        : {
            failure: failure.split(/\n|\.\.\./).filter((part) => part.trim() !== ''),
            fixed: patched(files, diff),
          }
    return [{ title: section.slice(0, section.indexOf('\n')), command, files, bug }]
  })
}

/** Applies a diff of one hunk without a header to the one file that has its lines. */
export function patched(files: Files, diff: string): Files {
  const without = (sign: string): string =>
    diff
      .split('\n')
      .filter((line) => !line.startsWith(sign))
      .map((line) => line.slice(1))
      .join('\n')
  const [before, after] = [without('+'), without('-')]
  const [match, ...others] = Object.entries(files).filter(([, code]) => code.includes(before))
  if (match === undefined || others.length > 0) throw new Error(`not exactly one file has:\n${before}`)
  return { ...files, [match[0]]: match[1].replace(before, () => after) }
}
