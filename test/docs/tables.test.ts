// @slow runs each example as a process

import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { startCluster } from '../../src/testkit/embedded/embedded.ts'
import { blocksOf, runExample } from '../client/pages.ts'
import { root } from '../runner/tiers.ts'

t.test(
  'the examples of docs/tables.md compile in strict TypeScript, and print what the page shows',
  async (t) => {
    await using cluster = await startCluster({ http: true })
    const page = readFileSync(join(root, 'docs/tables.md'), 'utf8')
    const examples = [...blocksOf('tables.md', 'ts'), ...blocksOf('tables.md', 'js')].sort(
      (a, b) => page.indexOf(a) - page.indexOf(b),
    )
    const directory = mkdtempSync(join(root, 'build/tables-'))
    t.teardown(() => rmSync(directory, { recursive: true }))
    for (const [i, code] of examples.entries()) {
      const local = code
        .replace('127.0.0.1:9092', cluster.bootstrap.join())
        .replace('http://127.0.0.1:8081', cluster.brokers[0]?.http ?? '')
      writeFileSync(join(directory, `${i}.mts`), local)
    }
    const paths = {
      'lograft/client': ['../client/client.d.ts'],
      'lograft/client/avro': ['../client/avro/avro.d.ts'],
    }
    const compilerOptions = {
      strict: true,
      module: 'nodenext',
      target: 'esnext',
      types: ['node'],
      skipLibCheck: true,
      paths,
    }
    writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify({ compilerOptions }))
    const compiled = await promisify(execFile)(join(root, 'node_modules/.bin/tsc'), ['-p', directory]).catch(
      (failed: { stdout: string }) => failed,
    )
    t.equal(compiled.stdout, '')
    const outputs: string[] = []
    for (const i of examples.keys())
      outputs.push(await runExample(readFileSync(join(directory, `${i}.mjs`), 'utf8')))
    t.strictSame(outputs, blocksOf('tables.md', 'text'))
    t.equal(outputs.length, 5)
  },
)
