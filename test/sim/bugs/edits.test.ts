/**
 * Every planted bug must still match the source that it changes. A rename that breaks one shows up here
 * within seconds.
 */
import { existsSync, readFileSync } from 'node:fs'
import t from 'tap'
import { composedBugs } from '../../remote/composed/bugs.ts'
import { bugs } from './bugs.ts'
import { edited } from './loader.ts'

t.test('every edit of a planted bug matches its source exactly once', async (t) => {
  for (const { name, edits = [] } of [...bugs, ...composedBugs]) {
    for (const file of new Set(edits.map((edit) => edit.file))) {
      // The compiler leaves its output behind when a source is moved.
      t.ok(
        existsSync(new URL(`../../../../src/${file.replace(/js$/, 'ts')}`, import.meta.url)),
        `${file} has a source`,
      )
      const source = readFileSync(new URL(`../../../src/${file}`, import.meta.url), 'utf8')
      t.doesNotThrow(() => edited(source, file, edits), `${name}: ${file}`)
    }
  }
})

t.test('every other planted bug finds the method that it replaces', async (t) => {
  for (const { name, plant } of bugs) if (plant !== undefined) t.doesNotThrow(() => plant()(), name)
})
