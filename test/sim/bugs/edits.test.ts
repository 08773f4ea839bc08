/**
 * Every planted bug must still match the source that it changes. A rename that breaks one shows up here
 * within seconds.
 */
import { readFileSync } from 'node:fs'
import { transformSync } from 'esbuild'
import t from 'tap'
import { composedBugs } from '../../remote/composed/bugs.ts'
import { bugs } from './bugs.ts'
import { edited } from './loader.ts'

t.test('every edit of a planted bug matches its source exactly once, and leaves valid syntax', async (t) => {
  for (const { name, edits = [] } of [...bugs, ...composedBugs]) {
    for (const file of new Set(edits.map((edit) => edit.file))) {
      const source = readFileSync(new URL(`../../../src/${file}`, import.meta.url), 'utf8')
      t.doesNotThrow(() => transformSync(edited(source, file, edits), { loader: 'ts' }), `${name}: ${file}`)
    }
  }
})

t.test('every other planted bug finds the method that it replaces', async (t) => {
  for (const { name, plant } of bugs) if (plant !== undefined) t.doesNotThrow(() => plant()(), name)
})
