// @slow
/** Work over thousands of partitions keeps to the budget of the event loop. */
import t from 'tap'
import type { Partition } from '../../../src/broker/partitions/partition.ts'
import { Scrubber } from '../../../src/broker/partitions/scrubber.ts'
import { Retention } from '../../../src/broker/retention/retention.ts'
import { Settings } from '../../../src/config/settings.ts'
import { LoopBudget } from '../../../src/io/loop-budget.ts'
import { NodeClock } from '../../../src/io/node-clock.ts'
import { nodeWorld } from '../../../src/io/node-world.ts'
import { emptyClusterState } from '../../../src/machines/cluster/state.ts'
import { type DiskOperation, SimDisk } from '../../../src/testkit/world/sim-disk.ts'
import { ManualClock } from '../../server/world.ts'
import { RealTimeCluster } from '../../support/real-time-cluster.ts'
import { FakeReplica } from '../fake-replica.ts'

/** Counts the work in each iteration of the event loop, a millisecond a piece. */
class Work {
  ms = 0
  longestTurnMs = 0
  #turnMs = 0
  #timer = setImmediate(() => this.#end())

  add(): void {
    this.ms++
    this.#turnMs++
  }

  stop(): void {
    clearImmediate(this.#timer)
  }

  #end(): void {
    this.longestTurnMs = Math.max(this.longestTurnMs, this.#turnMs)
    this.#turnMs = 0
    this.#timer = setImmediate(() => this.#end())
  }
}

t.test('retention and scrubbing keep turns of the event loop short', async (t) => {
  const replica = Object.assign(new FakeReplica(), { isReady: false })
  const scrub = async () => ({ nextOffset: Infinity, bytes: 0 })
  Object.assign(replica.maintenance, { scrub, storedFiles: () => [] })
  const partition = { topic: { name: 'orders' }, replica, scrub } as unknown as Partition
  const agreedClock = { rangeOf: () => ({ earliestMs: 0, latestMs: 0 }), reportJump() {}, onChanged() {} }
  for (const sweep of ['scrubber', 'retention']) {
    const work = new Work()
    const clock = Object.assign(new ManualClock(), { monotonic: () => work.ms })
    const loopBudget = new LoopBudget(clock, 5)
    const partitions = {
      onConfigured: () => {},
      *all(): Iterable<Partition> {
        for (; work.ms < 1000; work.add()) yield partition
      },
    }
    const options = { clock, loopBudget, settings: new Settings(), partitions, onEvent: () => {} }
    const sweeper =
      sweep === 'scrubber'
        ? new Scrubber({
            ...options,
            clusterLog: replica,
            dataDirectory: { storedFiles: [] },
            files: { scrub: async () => 0, damaged: [] },
            progress: { load: () => null, store() {}, remove() {} },
          })
        : new Retention({
            image: emptyClusterState(),
            ...options,
            agreedClock,
            maintainObjects: () => {},
            isOutOfSpace: () => false,
            queueHolds: { refresh: async () => true, checkFinished: async () => {} },
          })
    sweeper.start()
    await clock.advance(options.settings.get('log.retention.check.interval.ms'))
    while (work.ms < 1000) await new Promise(setImmediate)
    await sweeper.stop()
    work.stop()
    t.ok(work.longestTurnMs < 10, `${sweep}: ${work.longestTurnMs} ms at most in one turn`)
  }
})

t.test('creating, measuring and deleting many partitions keeps turns of the event loop short', async (t) => {
  const brokers = new RealTimeCluster({ controllers: 1 })
  t.teardown(() => brokers.stop())
  const work = new Work()
  t.teardown(() => work.stop())
  // Real time would lengthen the share of admitted tasks on a busy machine, so only the counted work takes time.
  const clock = Object.assign(new NodeClock(), { monotonic: () => work.ms })
  const onOperation = ({ kind, path }: DiskOperation): undefined => {
    if ((kind === 'mkdir' || kind === 'rename') && /(partitions|deleted)\/[^/]+$/.test(path)) work.add()
  }
  const world = { ...nodeWorld(), clock, disk: new SimDisk({ clock, onOperation }).mount() }
  const { http } = await brokers.start(1, { world, http: { port: 0 } })
  const admin = brokers.client().admin()
  await admin.createTopics([{ name: 'many', partitions: 100, replicationFactor: 1 }])
  t.ok(work.ms >= 100, `${work.ms} directories`)
  t.ok(work.longestTurnMs <= 12, `creation: ${work.longestTurnMs} ms at most in one turn`)
  const list = world.disk.list.bind(world.disk)
  const listings = t.capture(world.disk, 'list', (path: string) => {
    work.add()
    return list(path)
  })
  t.match(await (await fetch(`${http}/metrics`)).text(), 'topic="many"')
  t.ok(listings().length >= 50, 'the metrics measure the directories')
  listings.restore()
  t.ok(work.longestTurnMs <= 12, `metrics: ${work.longestTurnMs} ms at most in one turn`)
  const createdMs = work.ms
  await admin.deleteTopics(['many'])
  await brokers.until(async () => work.ms >= createdMs + 100)
  await new Promise(setImmediate)
  t.ok(work.longestTurnMs <= 12, `deletion: ${work.longestTurnMs} ms at most in one turn`)
})
