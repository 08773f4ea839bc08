/** The part of `npm run docs` that writes the benchmark tables. */
import { readFileSync, writeFileSync } from 'node:fs'
import { pages, withTables } from './pages.ts'

for (const page of pages) {
  const file = new URL(`../${page}`, import.meta.url)
  writeFileSync(file, withTables(page, readFileSync(file, 'utf8')))
}
