// @slow runs clusters of processes
/** `lograft cluster fork`, as docs/recovery.md describes it. */
import { randomUUID } from 'node:crypto'
import { cpSync } from 'node:fs'
import t from 'tap'
import { BrokerProcess } from '../../support/broker-process.ts'
import { freePort } from '../../support/ports.ts'
import { lograft } from '../cli/executable.ts'
import { Processes } from './processes.ts'

const fork = (...words: string[]) => lograft(['cluster', 'fork', ...words])
const on = ({ bootstrap }: BrokerProcess, ...words: string[]) => lograft([...words, '--bootstrap', bootstrap])

t.test(
  'copies on two machines are refused beside their original, and run once they are forked',
  async (t) => {
    const copies: BrokerProcess[] = []
    const root = t.testdir()
    t.teardown(() => Promise.all(copies.map((copy) => copy.kill())))
    const original = await new Processes(2).launch(t)
    await original.fill()
    await original.kill(1, 2)
    const peerPorts = [await freePort(), await freePort()]
    const voters = peerPorts.map((port, at) => `${at + 1}@127.0.0.1:${port}`).join()
    for (const [at, peerPort] of peerPorts.entries()) {
      const copy = new BrokerProcess({ id: at + 1, dataDir: `${root}/${at + 1}`, port: 0, peerPort, voters })
      cpSync(original.node(copy.id).dataDir, copy.dataDir, {
        recursive: true,
        filter: (path) => !path.endsWith('/lock'),
      })
      copies.push(copy)
    }
    await original.start(1, 2)
    for (const copy of copies) await t.rejects(copy.start(), /already running at 127.0.0.1/)

    const paths = copies.map(({ dataDir }) => dataDir)
    t.match(await fork(...paths, '--yes'), { code: 2, stderr: /needs --voters/ })
    t.match(await fork(`${root}/1`, '--voters', voters), {
      code: 1,
      stderr: /names broker 2, which is not among/,
    })
    t.match(await fork(...paths, '--voters', voters), { code: 2, stderr: /nothing was changed/ })
    for (const path of paths) await fork(path, '--export', `${path}.json`)
    const options = [...paths.flatMap((path) => ['--with', `${path}.json`]), '--voters', voters, '--yes']
    t.match(await fork(`${root}/1`, ...options), { code: 2, stderr: /needs the same --cluster-id/ })
    const id = randomUUID()
    for (const stderr of [`is now cluster ${id}`, 'is complete here'])
      for (const path of paths) t.match(await fork(path, ...options, '--cluster-id', id), { code: 0, stderr })

    for (const copy of copies) copy.configure({ settings: { 'lograft.cluster.id': id } })
    await Promise.all(copies.map((copy) => copy.start()))
    for (const copy of copies) {
      t.match(await on(copy, 'cluster', 'status'), { stdout: `cluster ${id}` })
      t.match(await on(copy, 'topic', 'list'), { stdout: 'orders' })
    }
  },
)

t.test('a host with several brokers needs no options', async (t) => {
  const root = t.testdir()
  const hostIn = (name: string) =>
    new BrokerProcess({ dataDir: `${root}/${name}`, port: 0, settings: { 'lograft.brokers': '2' } })
  const [original, copy] = [hostIn('original'), hostIn('copy')]
  t.teardown(() => Promise.all([original.stop(), copy.stop()]))
  await original.start()
  t.match(await on(original, 'topic', 'create', 'orders', '--partitions', '4'), { code: 0 })
  await original.stop()
  cpSync(original.dataDir, copy.dataDir, { recursive: true })
  const { newClusterId, survivors } = JSON.parse((await fork(copy.dataDir, '--yes', '--json')).stdout)
  t.strictSame(survivors, [1, 1001])
  // A host derives its other ports from a kept port, and any outgoing connection may hold those.
  original.configure({ port: 0 })
  await Promise.all([original.start(), copy.start()])
  t.match(await on(copy, 'cluster', 'status', '--check'), { code: 0, stdout: `cluster ${newClusterId}` })
  t.notMatch(await on(original, 'cluster', 'status'), { stdout: newClusterId })
})
