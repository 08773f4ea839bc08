/** Identifies what a run tests. It reads the files, so it needs no git and notices changes that are not committed. */
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { isDocument } from './documents.ts'

/** Other entries of the root, such as `data` or the log of a run, decide no result. */
const testedEntries = /^(\.ci|bench|client|docker|docs|examples|scripts|src|test|\w.*\.(json|md))$/
const leftovers = /^(\._.*|\.DS_Store|node_modules|__pycache__)$/

function sourcesOf(checkout: string, directory = ''): string[] {
  return readdirSync(join(checkout, directory), { withFileTypes: true })
    .filter(({ name }) => (directory === '' ? testedEntries.test(name) : !leftovers.test(name)))
    .flatMap((entry) => {
      const path = directory + entry.name
      return entry.isDirectory() ? sourcesOf(checkout, `${path}/`) : [path]
    })
}

export class Fingerprint {
  /** Covers the code, Node and the tests' variables. It has the documents' names too, because a test can learn those without a read. */
  readonly id: string
  /** Covers the content of the documents. */
  readonly documentsId: string
  readonly documents: string[] = []
  readonly #modifiedMs = new Map<string, number>()

  constructor(checkout: string, environment: NodeJS.ProcessEnv) {
    const variables = Object.entries(environment)
      .filter(([name, value]) => /^(LOGRAFT_|TAP_(GREP|ONLY))/.test(name) && value !== undefined)
      .map((entry) => entry.join('='))
    const hash = createHash('sha256').update([process.version, process.platform, ...variables.sort()].join())
    const documentsHash = createHash('sha256')
    for (const source of sourcesOf(checkout).sort()) {
      const path = join(checkout, source)
      this.#modifiedMs.set(path, statSync(path).mtime.getTime())
      hash.update(`\0${source}\0`)
      if (isDocument(source)) {
        this.documents.push(path)
        documentsHash.update(`\0${source}\0`).update(readFileSync(path))
      } else hash.update(readFileSync(path))
    }
    this.id = hash.digest('hex').slice(0, 12)
    this.documentsId = documentsHash.digest('hex').slice(0, 12)
  }

  /** Returns a source that has been modified or deleted since. It compares whole milliseconds, which `DocumentReads` preserves. */
  changedSource(): string | undefined {
    const modifiedMs = (path: string) => statSync(path, { throwIfNoEntry: false })?.mtime.getTime()
    return [...this.#modifiedMs].find(([path, ms]) => modifiedMs(path) !== ms)?.[0]
  }
}
