import { createServer } from 'node:http'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import { simulate } from '../../../src/testkit/simulate/testing.ts'
import { quiet } from './failures.ts'

t.test('a run is garbage even if it has ended during a request with a timeout', async (t) => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  const results = await simulate({ ...quiet, seeds: 4 }, async ({ cluster, sleep }) => {
    createServer(() => {}).listen(80)
    void fetch('http://localhost', { signal: AbortSignal.timeout(5000) })
    await sleep(500)
    return new WeakRef(cluster.brokers)
  })
  // What Node loads lazily may refer to the first run, and its caches to the last.
  const retained = () => results.slice(1, -1).flatMap(({ seed, value }) => (value.deref() ? seed : []))
  for (let turn = 0; turn < 20 && retained().length > 0; turn++) {
    await nextTurn()
    collect()
    await nextTurn()
  }
  t.strictSame(retained(), [])
})
