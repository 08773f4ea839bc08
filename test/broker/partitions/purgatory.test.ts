import t from 'tap'
import type { PartitionWatcher } from '../../../src/broker/partitions/partition.ts'
import { Purgatory, type WakeReason } from '../../../src/broker/partitions/purgatory.ts'
import { LoopBudget } from '../../../src/io/loop-budget.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'

/** Tells its watchers of changes when the test says so. */
class FakePartition {
  readonly watchers = new Set<PartitionWatcher>()

  watch(watcher: PartitionWatcher): void {
    this.watchers.add(watcher)
  }
  unwatch(watcher: PartitionWatcher): void {
    this.watchers.delete(watcher)
  }
  change(): void {
    for (const watcher of [...this.watchers]) watcher.partitionChanged()
  }
}

function begin(limits: { woken?: number } = {}) {
  const clock = new VirtualClock()
  const partitions = [new FakePartition(), new FakePartition()] as const
  const purgatory = new Purgatory(clock, new LoopBudget(clock, 5), {
    fetchesWokenMax: limits.woken ?? 100,
  })
  const woken: string[] = []
  const park = (connection: string, isDue = () => true): Promise<WakeReason> => {
    const watch = (onDue: () => void) => {
      const watcher = { partitionChanged: () => void (isDue() && onDue()) }
      for (const partition of partitions) partition.watch(watcher)
      return () => {
        for (const partition of partitions) partition.unwatch(watcher)
      }
    }
    const parked = purgatory.park({ connection, maxWaitMs: 500, watch })
    void parked.then((reason) => woken.push(`${connection} ${reason}`))
    return parked
  }
  return { clock, partitions, purgatory, woken, park }
}

t.test('a fetch waits until it is due, its time is over, or its connection has closed', async (t) => {
  const { clock, partitions, purgatory, woken, park } = begin()
  let isDue = false
  const due = park('a', () => isDue)
  const abandoned = park('b', () => false)
  const late = park('c', () => false)
  partitions[1].change()
  t.equal(purgatory.size, 3, 'no fetch is due yet')
  isDue = true
  partitions[1].change()
  await due
  purgatory.abandon('b')
  await abandoned
  await clock.advance(500)
  await late
  t.same(woken, ['a due', 'b abandoned', 'c timeout'])
  t.same([purgatory.size, clock.pendingTimers, partitions[0].watchers.size], [0, 0, 0], 'nothing is left')
})

t.test('a bounded number of fetches wakes in one turn, and the others follow in order', async (t) => {
  const { clock, partitions, woken, park } = begin({ woken: 2 })
  for (const connection of ['a', 'b', 'c', 'd', 'e']) void park(connection)
  partitions[0].change()
  await new Promise(setImmediate)
  t.same(woken, ['a due', 'b due'])
  await clock.advance(0)
  t.same(woken, ['a due', 'b due', 'c due', 'd due', 'e due'])
})

t.test('a closed purgatory does not let fetches wait', async (t) => {
  const { purgatory, woken, park } = begin()
  const first = park('a')
  purgatory.close()
  t.equal(await first, 'timeout')
  t.equal(await park('c'), 'timeout')
  t.same(woken, ['a timeout', 'c timeout'])
})
