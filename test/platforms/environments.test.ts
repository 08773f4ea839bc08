// @needs linux
/** The bundled command under a limit on virtual memory, under a process manager, and during an installation. */
import { spawnSync } from 'node:child_process'
import { cpSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { compressZstd } from '../../src/records/zstd.ts'
import { newDirectory } from '../support/directory.ts'
import { HostProcess } from '../support/host-process.ts'

const timeout = 120_000
t.setTimeout(2 * timeout)
const source = (path: string): string => JSON.stringify(new URL(`../../src/${path}`, import.meta.url))

function run(prelude: string, script: string) {
  const node = [process.execPath, '--input-type=module', '-e', script]
  return spawnSync('sh', ['-c', `${prelude}; exec "$@"`, 'sh', ...node], { encoding: 'utf8', timeout })
}

t.test('threads without address space are refused, and do not abort the process', async (t) => {
  const script = `import { WorkerThread } from ${source('io/worker-thread.ts')}
    const file = new URL(${source('tools/cli/bench/sleeper-thread.ts')})
    const run = () => new WorkerThread(file, 'test', ({ message }) => console.log(message)).run(1, [])
    await Promise.all(Array.from({ length: 10 }, run))`
  t.match(run('ulimit -v 4000000', script), { status: 0, stdout: /ulimit -v/ })
})

t.test('zstd without address space is not called corrupt', async (t) => {
  const script = `import { expandProduced } from ${source('records/codecs.ts')}
    const bytes = Buffer.from('${compressZstd(Buffer.from('intact')).toString('hex')}', 'hex')
    console.log(String(expandProduced('zstd', bytes, 100).records))`
  for (const flags of ['', '--no-addons'])
    t.equal(run(`ulimit -v 8000000; export NODE_OPTIONS=${flags}`, script).stdout, 'intact\n')
})

t.test("the log goes where pm2's cluster mode collects it", async (t) => {
  const script = `import { BrokerLog } from ${source('tools/cli/broker-log.ts')}
    process.stderr.write = (line) => process.stdout.write(line)
    const log = new BrokerLog('info')
    log.write({ level: 'info', event: 'figures', message: 'collected' })
    await log.open()`
  t.match(run('export pm_id=0', script).stdout, 'collected')
})

t.test('the brokers of a host serve HTTP after their chunks are gone', { timeout }, async (t) => {
  const [root, copy] = [fileURLToPath(new URL('../..', import.meta.url)), newDirectory(t)]
  for (const part of ['build/bundle', 'package.json'])
    cpSync(join(root, part), join(copy, part), {
      recursive: true,
      filter: (path) => !/\.(map|cache)$/.test(path),
    })
  symlinkSync(join(root, 'node_modules'), join(copy, 'node_modules'))
  const ports = ['--port', 0, '--peer-port', 0, '--http-port', 0]
  const flags = ['--brokers', 2, '--data-dir', join(copy, 'data'), ...ports]
  const host = new HostProcess(flags, join(copy, 'build/bundle/cli/lograft.js'))
  t.teardown(() => host.stop())
  const { http } = await host.ready()
  rmSync(join(copy, 'build/bundle/chunks'), { recursive: true })
  for (const path of ['/subjects', '/api/topics']) t.equal((await fetch(`${http}${path}`)).status, 200, path)
})
