// @needs linux
/** The limits and flags of docs/deployment.md. */
import { spawnSync } from 'node:child_process'
import t from 'tap'
import { newDirectory } from '../support/directory.ts'
import { executable } from '../support/processes.ts'

const timeout = 120_000
t.setTimeout(2 * timeout)
const node = process.execPath
const options = { timeout, skip: process.platform !== 'linux' && 'platform: the limits are those of Linux' }
const source = (path: string): string => JSON.stringify(new URL(`../../src/${path}`, import.meta.url))

t.test('a thread survives a limit that leaves no address space for WebAssembly', options, async (t) => {
  const program = `import { serveThread } from ${source('io/serve-thread.ts')}
    import { compress, expand } from ${source('records/codecs.ts')}
    serveThread((codec, respond) =>
      respond(expand(codec, compress(codec, Buffer.alloc(5000)), 5000).length))`
  const directory = t.testdir({ 'program.mjs': program })
  const script = `import { WorkerThread } from ${source('io/worker-thread.ts')}
    const file = new URL('program.mjs', import.meta.url)
    const thread = new WorkerThread(file, 'test', ({ message }) => console.log(message))
    for (const codec of ['snappy', 'lz4', 'zstd']) console.log(await thread.run(codec, []))`
  const command = ['-c', 'ulimit -v 5000000; exec "$@"', 'sh', node, '--input-type=module', '-e', script]
  const { stdout, stderr } = spawnSync('sh', command, { cwd: directory, encoding: 'utf8', timeout })
  t.equal(stdout + stderr, '5000\n'.repeat(3))
})

t.test('checksums and decoders leave the address space to the heap', options, async (t) => {
  const script = `import { readFileSync } from 'node:fs'
    import { Crc32cFold } from ${source('base/crc32c-fold.ts')}
    const reservedKiB = () => /VmSize:\\s+(\\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))[1]
    const before = reservedKiB()
    globalThis.fold = new Crc32cFold(new Int32Array(0))
    console.log(reservedKiB() - before < 2 ** 20)`
  const command = ['-c', 'ulimit -v 7000000; exec "$@"', 'sh', node, '--input-type=module', '-e', script]
  t.match(spawnSync('sh', command, { encoding: 'utf8', timeout }), { stdout: 'true', stderr: '' })
})

for (const [flags, reason] of [
  [['--disallow-code-generation-from-strings'], /code generation/i],
  [
    ['--permission', '--allow-fs-read=*', '--allow-fs-write=*', '--allow-net', '--allow-child-process'],
    /Permission Model/,
  ],
] as const) {
  t.test(`under ${flags[0]}, a broker says why it cannot start`, options, async (t) => {
    const start = [executable, 'start', '--port', '0', '--no-http', '--data-dir', newDirectory(t)]
    const { status, stderr } = spawnSync(node, [...flags, ...start], { encoding: 'utf8', timeout })
    t.ok(status, 'it exits with an error')
    t.match(stderr, reason)
  })
}
