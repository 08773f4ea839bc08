// @slow
// @isolated inspects the handles and the heap of the process
/** The kit leaves nothing behind in a process, and nothing of it is in `lograft start`. */
import { createHook } from 'node:async_hooks'
import { readFileSync } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'

/** Returns a reference to what every broker of the cluster holds. */
async function useCluster(nodes: number): Promise<WeakRef<object>> {
  const onEvent = () => {}
  await using cluster = await startCluster({ nodes, topics: ['orders'], onEvent })
  const client = new Client({ bootstrap: cluster.bootstrap })
  const consumer = client.consumer({ topics: ['orders'], groupId: 'billing', from: 'beginning' })
  const checkpoint = await cluster.checkpoint()
  await client.producer().send({ topic: 'orders', value: 'a' })
  await consumer[Symbol.asyncIterator]().next()
  await cluster.clock.advance('1d')
  await checkpoint.restore()
  await client.close({ timeoutMs: 0 })
  await cluster.brokers[0]?.kill()
  await cluster.brokers[0]?.restart()
  cluster.faults.forceRebalance({ group: 'none' })
  cluster.faults.isolateBroker({ broker: 1 })
  return new WeakRef(onEvent)
}

t.test(
  'stopped clusters are garbage, and leave no timer or socket, not even an unreferenced one',
  async (t) => {
    setFlagsFromString('--expose-gc')
    const collect = runInNewContext('gc') as () => void
    const open = new Map<number, string>()
    const hook = createHook({
      init: (id, type) => void (['Timeout', 'TCPWRAP', 'TCPSERVERWRAP'].includes(type) && open.set(id, type)),
      destroy: (id) => void open.delete(id),
    }).enable()
    const clusters: WeakRef<object>[] = []
    for (const nodes of [1, 3, 1, 1]) clusters.push(await useCluster(nodes))
    const left = () => [
      ...open.values(),
      ...clusters.flatMap((cluster) => (cluster.deref() ? 'a cluster' : [])),
    ]
    // Turns instead of time, in which a forgotten timer could fire and so go unnoticed.
    for (let turn = 0; turn < 20 && left().length > 0; turn++) {
      await nextTurn()
      collect()
      await nextTurn()
    }
    hook.disable()
    t.strictSame(left(), [])
  },
)

t.test('no code that `lograft start` can load injects faults or sets the hooks of the kit', async (t) => {
  const reached = new Map<string, string>()
  const visit = (url: URL): void => {
    if (reached.has(url.href)) return
    const code = readFileSync(url, 'utf8')
    reached.set(url.href, code)
    for (const [, path = ''] of code.matchAll(/(?:from|import\(?)\s*['"](\.[^'"]+\.ts)['"]/g))
      visit(new URL(path, url))
  }
  visit(new URL('../../../src/tools/cli/commands/start.ts', import.meta.url))
  const files = [...reached.keys()].map((href) =>
    href.slice(new URL('../../../', import.meta.url).href.length),
  )
  t.ok(
    files.includes('src/server/dispatch.ts') && files.includes('src/http/application.ts'),
    'static and dynamic imports are followed',
  )
  t.strictSame(
    files.filter((file) => /^src\/(embedded|sim|testing)\//.test(file)),
    [],
  )
  t.strictSame(
    files.filter((_, at) => /\bembedding\b/.test([...reached.values()][at] ?? '')),
    ['src/main.ts'],
  )
})
