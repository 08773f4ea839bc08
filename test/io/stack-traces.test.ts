import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { buildSync } from 'esbuild'
import t from 'tap'
import { withSourceFrames } from '../../src/io/stack-traces.ts'
import { root } from '../runner/tiers.ts'

const source = join(root, 'src/io/stack-traces.ts')
const directory = mkdtempSync(join(root, 'build/stack-traces-'))
t.teardown(() => rmSync(directory, { recursive: true }))
const compiled = join(directory, 'stack-traces.js')
buildSync({ entryPoints: [source], outfile: compiled, sourcemap: true })

function positionIn(file: string): string {
  const lines = readFileSync(file, 'utf8').split('\n')
  return `${lines.findIndex((line) => line.startsWith('function mapOf')) + 1}:1`
}

t.test('every form of a frame gets the position in the source', async (t) => {
  const stackAt = (place: string): string =>
    ['Error: failed', place, `async ${place}`, `async A.b [as c] (${place})`].join('\n    at ')
  for (const location of [compiled, pathToFileURL(compiled).href]) {
    t.equal(
      withSourceFrames(stackAt(`${location}:${positionIn(compiled)}`)),
      stackAt(`${source}:${positionIn(source)}`),
    )
  }
})

t.test('messages, frames of other packages and frames without a map stay as they are', async (t) => {
  const stack = [
    `Error: ${compiled}:9:1`,
    `${root}/build/../node_modules/ajv/dist/ajv.js:9:1`,
    `${root}/build/missing.js:9:1`,
    'file://%/invalid.js:9:1',
    'process.emit (node:events:9:1)',
  ].join('\n    at ')
  t.equal(withSourceFrames(stack), stack)
})

t.test('megabytes of false frames are scanned in linear time, whatever ends their lines', async (t) => {
  for (const terminator of '\n\r\u2028\u2029') {
    const text = `${terminator}    at `.repeat(500_000)
    t.ok(withSourceFrames(text) === text)
  }
})
