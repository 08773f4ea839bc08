// @slow starts three brokers and five instances as processes
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { LineProgram } from '../../../bench/line-program.ts'
import { startProcessCluster } from '../../support/process-cluster.ts'
import { createClient } from '../create-client.ts'
import { History } from './history.ts'
import type { Execute } from './warehouse.ts'

t.setTimeout(300_000)

t.test('the history stays linearizable when a leader and an instance are killed', async (t) => {
  const cluster = await startProcessCluster({ count: 3 })
  t.teardown(() => cluster.close())
  const client = createClient(t, cluster.bootstrap)
  const start = () => {
    const program = new LineProgram(process.execPath, [
      fileURLToPath(new URL('warehouse-process.ts', import.meta.url)),
      cluster.bootstrap,
    ])
    const kill = () => program.child.kill('SIGKILL')
    t.teardown(kill)
    const execute: Execute = (command) =>
      program.request(JSON.stringify(command)).then(JSON.parse, () => ({ kind: 'unknown' }))
    return { kill, execute }
  }
  const history = new History()
  const instances = [start(), start(), start()]
  const work = () =>
    Promise.all(
      instances.map(async ({ execute }) => {
        for (let i = 0; i < 40; i++) await history.call(execute)
      }),
    )
  for (let round = 0; round < 100; round++) {
    await work()
    if ((await client.snapshots.list('items', { name: 'items' })).length > 0) break
  }
  const interrupted = work()
  const [items] = await client.admin().describeTopics(['items'])
  instances.shift()?.kill()
  await cluster.kill(items?.partitions[0]?.leader ?? 1)
  await interrupted
  const writtenBefore = history.count('written')
  instances.push(start())
  await work()
  await history.check([...instances, start()].map(({ execute }) => execute))
  t.ok(history.count('written') > writtenBefore && history.count('refused') > 0)
  t.ok((await client.snapshots.list('items', { name: 'items' })).length > 0)
})
