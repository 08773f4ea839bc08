// @slow runs simulations
// @isolated plants bugs in prototypes
/** Three instances of the warehouse under random faults. LOGRAFT_TABLE_SEEDS raises the number of seeds. */
import t, { type Test } from 'tap'
import { Client, KafkaError, OffsetConflict } from '../../../client/client.ts'
import { ConditionalAppend } from '../../../client/producer/conditional-append.ts'
import { PendingWrite } from '../../../client/table/pending-write.ts'
import { NotWritten } from '../../../client/table/table-errors.ts'
import { TableReader } from '../../../client/table/table-reader.ts'
import { TableSnapshots } from '../../../client/table/table-snapshots.ts'
import { Unsaved } from '../../../client/table/unsaved.ts'
import { InstanceCrashed, type Simulation, simulate } from '../../../src/testkit/simulate/testing.ts'
import { History } from './history.ts'
import { plant } from './plant.ts'
import { type Execute, openWarehouse } from './warehouse.ts'

t.setTimeout(600_000)

async function scenario({ cluster, start, sleep, stopFaults }: Simulation) {
  const bootstrap = cluster.bootstrap.join()
  const history = new History()
  const instances = await Promise.all(
    ['a', 'b', 'c'].map((name) => start(name, () => openWarehouse(bootstrap, name))),
  )
  const executors = instances.map(
    (instance): Execute =>
      (command) =>
        instance
          .call((execute) => execute(command))
          .catch((error: unknown) => {
            if (error instanceof InstanceCrashed) return { kind: 'unknown' }
            throw error
          }),
  )
  // Every seed has a lagging instance, lost responses and a late one, besides its random faults.
  cluster.faults.delayResponses({ api: 'Fetch', clientId: 'c', ms: 150 })
  cluster.faults.dropResponses({ api: 'ConditionalProduce', clientId: 'a', times: 3 })
  cluster.faults.delayResponses({ api: 'ConditionalProduce', clientId: 'b', ms: 3_500, times: 1 })
  const user = async (execute: Execute) => {
    for (let i = 0; i < 25; i++) {
      await history.call(execute)
      await sleep(Math.floor(Math.random() * 300))
    }
  }
  await Promise.all([...executors, ...executors].map(user))
  await stopFaults()
  await history.check([...executors, await openWarehouse(bootstrap, 'new')])
  const snapshots = await new Client({ bootstrap }).snapshots.list('items', { name: 'items' })
  return { written: history.count('written'), refused: history.count('refused'), snapshots: snapshots.length }
}

const options = { http: false, summary: false, shrink: false } as const

t.test('the history is linearizable', async (t) => {
  const runs = await simulate({ ...options, seeds: Number(process.env.LOGRAFT_TABLE_SEEDS ?? 5) }, scenario)
  for (const name of ['written', 'refused', 'snapshots'] as const)
    t.ok(runs.filter(({ value }) => value[name] > 0).length > runs.length / 2, `most seeds have ${name}`)
  const fired = runs.flatMap(({ faults }) => faults.map(({ kind }) => kind))
  t.ok(fired.includes('crash') && fired.includes('kill'), 'instances and brokers were killed')
})

const bugs: [name: string, finding: RegExp, plantIn: (t: Test) => void][] = [
  [
    'a refusal skips the barrier',
    /stale state/,
    (t) =>
      plant(t, TableReader.prototype, 'catchUp', async (catchUp, partitions, isolation) => {
        if (isolation === 'read_committed') await catchUp(partitions, isolation)
      }),
  ],
  [
    'a conflict counts as a success',
    /lost write/,
    (t) => plant(t, ConditionalAppend.prototype, 'run', (run, ...args) => run(...args).catch(() => [])),
  ],
  [
    'a retried append counts as a conflict',
    /duplicate write|rejected write/,
    (t) =>
      plant(t, ConditionalAppend.prototype, 'run', async (run, cluster, call) => {
        const startedAt = cluster.clock.monotonic()
        const stored = await run(cluster, call)
        if (stored[0] === undefined || cluster.clock.monotonic() - startedAt < 80) return stored
        throw new OffsetConflict(stored[0], stored[0].offset, new KafkaError('OFFSET_OUT_OF_RANGE', ''))
      }),
  ],
  [
    'a timeout counts as a definite failure',
    /rejected write/,
    (t) =>
      plant(t, PendingWrite.prototype, 'reject', (reject, error) =>
        reject(error instanceof KafkaError ? new NotWritten(error) : error),
      ),
  ],
  [
    'a snapshot names too low an offset',
    /duplicate write|wrong state/,
    (t) =>
      plant(t, TableSnapshots.prototype, 'save', (save, state, isOverdue) =>
        save(
          Object.create(state, {
            offset: { value: state.offset - 1 },
            unsaved: { value: new Unsaved(), writable: true },
          }),
          isOverdue,
        ),
      ),
  ],
]

for (const [name, finding, plantIn] of bugs) {
  t.test(`the checker finds that ${name}`, async (t) => {
    plantIn(t)
    await t.rejects(simulate({ ...options, nodes: 1, seeds: 8, faults: [] }, scenario), finding)
  })
}
