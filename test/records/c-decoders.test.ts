// @slow
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { buildSync } from 'esbuild'
import t from 'tap'

const pathOf = (file: string) => fileURLToPath(new URL(file, import.meta.url))
const run = (...args: string[]) => spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 120_000 })

t.test('Node has both native decoders', async (t) => {
  const program =
    'const { cZstd, cGzip } = require(process.argv[1]); [typeof cZstd()?.decode, typeof cGzip()].join()'
  t.equal(run('-p', program, pathOf('../../src/records/c-decoders.ts')).stdout, 'function,function\n')
})

t.test('the decoders that replace them without koffi pass the tests of produced payloads', async (t) => {
  const { status, stdout, stderr } = run('--no-addons', pathOf('codecs-produced.test.ts'))
  t.equal(status, 0, 'exit status', { stdout, stderr })
})

t.test('zstd is accepted with neither koffi nor WebAssembly', async (t) => {
  const program =
    "String(require(process.argv[1]).expandProduced('zstd', zlib.zstdCompressSync('abc'), 3).records)"
  // Node needs WebAssembly to strip types, so this process gets JavaScript.
  const module = join(t.testdir(), 'codecs.mjs')
  const entryPoints = [pathOf('../../src/records/codecs.ts')]
  buildSync({ entryPoints, outfile: module, bundle: true, platform: 'node', format: 'esm' })
  t.equal(run('--no-addons', '--jitless', '-p', program, module).stdout, 'abc\n')
})
