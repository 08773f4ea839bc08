import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { argumentsOf } from './arguments.ts'
import { generateDocuments } from './docs/documents.ts'
import { readResults } from './docs/results.ts'

argumentsOf(
  `Writes the benchmark tables of README.md and docs/performance.md, and the charts in docs/images, from bench/results/defaults.json.

    npm run bench:docs`,
  {},
)

const inRepository = (path: string) => new URL(`../../${path}`, import.meta.url)

const documents = generateDocuments(readResults(), (path) => readFileSync(inRepository(path), 'utf8'))
for (const [path, content] of documents) {
  if (content === undefined) rmSync(inRepository(path), { force: true })
  else {
    writeFileSync(inRepository(path), content)
    process.stdout.write(`wrote ${path}\n`)
  }
}
