import { createServer } from 'node:http'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import { type SeedResult, simulate } from '../../../src/testkit/simulate/testing.ts'
import { quiet } from './failures.ts'

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

/** What Node loads lazily may refer to the first run, and its caches to the last. */
async function retainedSeeds(results: readonly SeedResult<WeakRef<object>>[]): Promise<number[]> {
  const retained = () => results.slice(1, -1).flatMap(({ seed, value }) => (value.deref() ? seed : []))
  for (let turn = 0; turn < 20 && retained().length > 0; turn++) {
    await nextTurn()
    collect()
    await nextTurn()
  }
  return retained()
}

t.test('a run that stays in memory does not keep later ones through their HTTP parsers', async (t) => {
  const kept: object[] = []
  const results = await simulate({ ...quiet, seeds: 6 }, async ({ cluster, sleep, seed }) => {
    const server = createServer((_, response) => response.end()).listen(80)
    if (seed === 1) server.on('connection', (socket) => kept.push(socket))
    await fetch('http://localhost')
    // The idle connection closes in the first run. Later ones end while they are using its parser.
    if (seed === 1) await sleep('10s')
    else await Promise.all([1, 2].map(() => fetch('http://localhost')))
    return new WeakRef(cluster.brokers)
  })
  t.strictSame(await retainedSeeds(results), [])
  t.equal(kept.length, 1)
})

t.test('a run is garbage even if it has ended during a request with a timeout', async (t) => {
  const results = await simulate({ ...quiet, seeds: 4 }, async ({ cluster, sleep }) => {
    createServer(() => {}).listen(80)
    void fetch('http://localhost', { signal: AbortSignal.timeout(5000) })
    await sleep(500)
    return new WeakRef(cluster.brokers)
  })
  t.strictSame(await retainedSeeds(results), [])
})
