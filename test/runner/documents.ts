/**
 * Finds the tests whose results depend on the documents, so that an edit of the documents repeats only those tests.
 * The text of a test shows most readers in advance. The documents' access times reveal any other reader, even a child process.
 */
import { existsSync, readFileSync, statSync, utimesSync } from 'node:fs'
import { dirname, join } from 'node:path'

export const isDocument = (path: string): boolean => path.startsWith('docs/') || path.endsWith('.md')

const comments = /^\s*(\/\*[\s\S]*?\*\/|\/\/.*)/gm
const imports = /\b(?:from |import[ (])'(\.[^']*\.ts)'/g
const documentName = /\.md['"`]|['"`/]docs['"`/]/

/** Returns a function that tells whether a test file, or a helper that the file imports, names a document. */
export function namingDocuments(checkout: string): (file: string) => boolean {
  const product = ['src', 'client'].map((top) => join(checkout, top, '/'))
  const modules = new Map<string, { namesDocument: boolean; helpers: string[] }>()
  const parse = (path: string) => {
    const code = readFileSync(path, 'utf8').replace(comments, '')
    // The product names pages in its messages, but never opens them.
    const helpers = Array.from(code.matchAll(imports), ([, specifier = '']) =>
      join(dirname(path), specifier),
    ).filter((helper) => !product.some((top) => helper.startsWith(top)) && existsSync(helper))
    return { namesDocument: documentName.test(code.replace(imports, '')), helpers }
  }
  return (file) => {
    // The loop also visits what it adds.
    const found = new Set([join(checkout, file)])
    for (const path of found) {
      const { namesDocument, helpers } = modules.getOrInsertComputed(path, parse)
      if (namesDocument) return true
      for (const helper of helpers) found.add(helper)
    }
    return false
  }
}

/** Notices that any process has read a document. With `relatime`, a read updates only an access time that is older than the file. */
export class DocumentReads {
  readonly #paths: readonly string[]
  /** False on a file system that keeps no access times, where any test may have read a document. */
  readonly isObservable: boolean
  #count = 0

  constructor(paths: readonly string[]) {
    this.#paths = paths
    this.count()
    for (const path of paths) readFileSync(path)
    this.isObservable = paths.every((path) => statSync(path).atimeMs !== 0)
  }

  /** Returns a number that differs between two calls if a document may have been read between them. */
  count(): number {
    for (const path of this.#paths) {
      const stats = statSync(path, { throwIfNoEntry: false })
      if (stats === undefined || stats.atimeMs === 0) continue
      utimesSync(path, 0, stats.mtime)
      this.#count++
    }
    return this.isObservable ? this.#count : ++this.#count
  }
}
