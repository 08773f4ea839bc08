// @integration needs the Node of the container image
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { baseImageNode } from '../docker/tools.ts'

const node = join(baseImageNode, 'bin/node')
const skip = !existsSync(node) && 'not installed: npm run test:install -- image'
const pathOf = (file: string) => fileURLToPath(new URL(file, import.meta.url))
const run = (...args: string[]) => spawnSync(node, args, { encoding: 'utf8', timeout: 120_000 })

t.test("the image's Node has both native decoders", { skip }, async (t) => {
  const program = 'const { cZstd, cGzip } = require(process.argv[1]); [typeof cZstd(), typeof cGzip()].join()'
  t.equal(run('-p', program, pathOf('../../src/records/c-decoders.js')).stdout, 'function,function\n')
})

t.test('they pass the tests of produced payloads', { skip }, async (t) => {
  const { status, stdout, stderr } = run(pathOf('produced-payload.test.js'))
  t.equal(status, 0, 'exit status', { stdout, stderr })
})
