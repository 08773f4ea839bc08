// @slow starts about thirty clusters
/** Full disks in a cluster: who leads, what is sent, and how space is freed again. */
import t from 'tap'
import { uploadedEnd } from '../../../src/log/state/manifest.ts'
import { exhausted, low, record, Scene } from './full-disk-scene.ts'

/** These brokers set no space aside for a full disk, so writing an accepted record can fail for lack of space. */
const withoutReserve = { settings: { reserveBytesMax: 0 } }

t.test('a full leader hands over, is not preferred, and leads again when it has space', (t) =>
  Scene.run(async (scene) => {
    const { cluster } = scene
    await scene.fill(low, 1)
    await cluster.until(() => scene.leader === 2 || scene.leader === 3)
    const { epoch } = scene.replica(1)
    await cluster.pass(5000)
    t.ok(scene.replica(scene.leader ?? 0).inSync.includes(1), 'an idle follower stays in sync')
    await cluster.withClient((client) =>
      t.rejects(client.admin().electLeaders([{ topic: 'orders', partition: 0 }])),
    )
    t.equal(scene.replica(1).epoch, epoch, 'neither the periodic transfer nor an election moves it back')
    t.not(scene.broker(2).controllerId, 1)
    t.same(cluster.machine(1).broker?.readiness(), { isReady: true, status: 'ready, but out of disk space' })
    const { brokers } = await cluster.withClient((client) => client.admin().describeBalancer(), [3])
    t.same(
      brokers.map(({ isOutOfSpace }) => isOutOfSpace),
      [true, false, false],
    )

    await scene.produce(20)
    t.equal(scene.replica(1).log.end, 20, 'it is sent no records')
    await cluster.pass(3000)
    t.match(cluster.machine(1).broker?.readiness(), { isReady: false, status: /waiting for disk space/ })
    cluster.machine(1).fillDisk(null)
    await cluster.until(() => scene.leader === 1)
    t.equal(scene.replica(1).highWatermark, 40)
    t.equal(cluster.eventsOf(1, 'disk.low').length, 1)
  }),
)

for (const walRecordBytesMax of [0, 131_072]) {
  const path = walRecordBytesMax === 0 ? 'without' : 'with'
  t.test(`a leader whose writes fail before any check resigns, ${path} the write-ahead log`, (t) =>
    Scene.run(
      async (scene) => {
        const { cluster } = scene
        cluster.machine(1).onDisk = ({ growth = 0 }) => (growth > 0 ? { code: 'EDQUOT' } : undefined)
        const startMs = cluster.clock.monotonic()
        await scene.produce(30)
        t.ok(cluster.clock.monotonic() - startMs < 2000)
        await cluster.until(() => scene.broker(2).isOutOfSpace(1))
        t.not(scene.leader, 1)
        t.equal(scene.replica(1).space.state, 'stalled')
        cluster.machine(1).onDisk = null
        await scene.untilRecovered()
        t.equal((await cluster.consume('orders')).length, 51)
      },
      { settings: { walRecordBytesMax } },
    ),
  )
}

t.test('a full follower lets a healthy one win the election', async (t) => {
  for (let seed = 1; seed <= 4; seed++) {
    await Scene.run(
      async (scene) => {
        await scene.fill(low, 2)
        scene.cluster.machine(1).kill()
        await scene.cluster.until(() => scene.leader !== undefined)
        t.equal(scene.leader, 3)
      },
      { seed },
    )
  }
})

t.test('a blocked follower stays small under a leader that ignores its announcement', (t) =>
  Scene.run(async (scene) => {
    const { cluster } = scene
    const { calls } = scene.broker(3)
    const call = calls.call.bind(calls)
    // An earlier release has no handler for the call.
    calls.call = (to, kind, ...rest) => call(to, kind.kind === 90 ? { ...kind, kind: 95 } : kind, ...rest)
    cluster.machine(3).fillDisk(exhausted)
    await cluster.until(() => scene.broker(3).isOutOfSpace(3))
    for (let round = 0; round < 4; round++) {
      await scene.produce(20)
      cluster.net.resetSome(1)
      await cluster.pass(1000)
    }
    t.notOk(scene.broker(1).isOutOfSpace(3))
    t.ok(scene.replica(3).log.unwrittenBytes < 3 * record.length)
    cluster.machine(3).fillDisk(null)
    await scene.untilRecovered()
  }),
)

for (const [name, leftBytes] of Object.entries({ low, exhausted, 'without a free byte': 100 })) {
  t.test(`a follower that is ${name} deletes records ahead of the control entry, and returns`, (t) =>
    Scene.run(async (scene) => {
      await scene.fill(leftBytes, 3)
      await scene.produce(2)
      await scene.deleteRecords(19)
      await scene.untilRecovered()
      t.equal(scene.replica(3).log.start, 19)
      t.same(scene.cluster.eventsOf(3, 'replica.installed'), [])
    }),
  )

  t.test(`a follower that is ${name} gets a new log when its leader has deleted all that it has`, (t) =>
    Scene.run(async (scene) => {
      await scene.fill(leftBytes, 3)
      await scene.produce(5)
      await scene.deleteRecords(24)
      await scene.untilRecovered()
      t.equal(scene.replica(3).log.start, 24)
    }),
  )
}

for (const full of [
  [2, 3],
  [1, 2],
  [1, 2, 3],
]) {
  t.test(`with brokers ${full.join(', ')} full, records are rejected until retention has freed space`, (t) =>
    Scene.run(async (scene) => {
      const { cluster } = scene
      await scene.fill(low, ...full)
      t.match(await scene.tryProduce(), /KAFKA_STORAGE_ERROR/)
      const { epoch } = scene.replica(1)
      t.equal((await cluster.consume('orders')).length, 20)
      await cluster.withClient(async (client) => {
        await client.admin().resetOffsets('billing', { topics: ['orders'], to: 7 })
        await cluster.pass(3000)
        t.equal(scene.replica(1).epoch, epoch, 'leadership does not circle')
        await client.admin().alterConfigs({ type: 'topic', name: 'orders' }, { 'retention.bytes': '50000' })
      })
      await scene.untilRecovered()
    }),
  )
}

for (const [brokers, full] of [
  [3, [2, 3]],
  [3, [1, 2, 3]],
  [1, [1]],
] as const) {
  t.test(`a deletion overtakes a record that ${full.length} of ${brokers} replicas cannot write`, (t) =>
    Scene.run(
      async (scene) => {
        for (const id of full) scene.cluster.machine(id).fillDisk(1000)
        t.not(await scene.tryProduce(), '')
        t.equal(scene.replica(scene.leader ?? 0).log.end, 21, 'the record is in the log, uncommitted')
        await scene.deleteRecords(19)
        await scene.untilRecovered()
        t.equal(scene.replica(1).log.start, 19)
      },
      { brokers, ...withoutReserve },
    ),
  )
}

t.test(
  'a deletion that frees too little times out, adds one control entry, and does not hold up the next',
  (t) =>
    Scene.run(async (scene) => {
      for (const id of [2, 3]) scene.cluster.machine(id).fillDisk(1000)
      await scene.tryProduce()
      const leader = scene.replica(1)
      const { endPosition } = leader.log
      for (let attempt = 0; attempt < 2; attempt++)
        await t.rejects(leader.advanceLogStart(1), { code: 'REQUEST_TIMED_OUT' })
      t.equal(leader.log.endPosition, endPosition + 1)
      t.equal(await leader.advanceLogStart(19), 19)
    }, withoutReserve),
)

t.test('a repeated deletion is not acknowledged while only the full leader has carried it out', (t) =>
  Scene.run(async (scene) => {
    for (const id of [1, 2, 3]) scene.cluster.machine(id).fillDisk(1000)
    await scene.tryProduce()
    const partition = scene.broker(1).partition(scene.topicId, 0)
    for (let attempt = 0; attempt < 2; attempt++) {
      await t.rejects(async () => partition?.deleteRecords(1), { code: 'REQUEST_TIMED_OUT' })
      t.equal(partition?.start, 1)
    }
  }, withoutReserve),
)

t.test('a leader that has carried out a lost control entry makes the others delete the same records', (t) =>
  Scene.run(async (scene) => {
    const { cluster } = scene
    for (const id of cluster.ids) cluster.machine(id).fillDisk(1000)
    await scene.tryProduce()
    cluster.net.isolate(cluster.machine(1).host)
    await t.rejects(scene.replica(1).advanceLogStart(19))
    await cluster.machine(1).kill()
    cluster.net.healAll()
    for (const id of cluster.ids) cluster.machine(id).fillDisk(null)
    await scene.produce(1)
    t.equal(scene.replica(2).log.start, 0, 'the control entry is lost')
    await scene.start(1)
    await cluster.until(() => scene.leader === 1)
    await scene.deleteRecords(19)
    await cluster.pass(1000)
    t.same(
      cluster.ids.map((id) => scene.replica(id).log.start),
      [19, 19, 19],
    )
  }, withoutReserve),
)

t.test('a record that full followers have received but not written is not acknowledged', (t) =>
  Scene.run(
    async (scene) => {
      for (const id of [2, 3]) scene.cluster.machine(id).fillDisk(0)
      t.not(await scene.tryProduce(), '')
      t.match(scene.replica(1), { highWatermark: 20, log: { end: 21 } })
    },
    { settings: { 'log.flush.interval.messages': 1000, reserveBytesMax: 0, walRecordBytesMax: 131_072 } },
  ),
)

for (const how of ['kill', 'losePower', 'stop'] as const) {
  t.test(`a full broker restarts after ${how}, leads nothing, and applies the deletion of a topic`, (t) =>
    Scene.run(async (scene) => {
      const { cluster } = scene
      await scene.fill(exhausted, 1)
      await scene.produce(3)
      await cluster.machine(1)[how]()
      cluster.machine(1).fillDisk(exhausted)
      await scene.start(1)
      await cluster.pass(5000)
      t.ok(scene.broker(2).isOutOfSpace(1))
      t.not(scene.leader, 1)
      t.equal(await scene.tryProduce(), '')
      await cluster.withClient((client) => client.admin().deleteTopics(['orders']))
      await cluster.until(() => cluster.ids.every((id) => !scene.broker(id).isOutOfSpace(1)))
    }),
  )
}

t.test('the coordinators of a broker without a free byte move, and its announcement ends with it', (t) =>
  Scene.run(async (scene) => {
    const { cluster } = scene
    const commitAll = (offset: number) =>
      cluster.withClient(async (client) => {
        for (const group of ['a', 'b', 'c', 'd', 'e', 'f'])
          await client.admin().resetOffsets(group, { topics: ['orders'], to: offset })
      })
    await commitAll(1)
    const { controllerId } = scene.broker(1)
    cluster.machine(controllerId).fillDisk(0)
    await commitAll(2)
    await cluster.withClient(
      (client) => client.admin().createTopics([{ name: 'more', partitions: 1, replicationFactor: 3 }]),
      [controllerId],
    )
    t.equal(await cluster.produce('more', ['a']), 0)
    const other = scene.broker((controllerId % 3) + 1)
    await cluster.until(() => other.controllerId !== controllerId && other.isOutOfSpace(controllerId))
    const [topic] = await cluster.withClient(async (client) => {
      await client.admin().createTopics([{ name: 'pairs', partitions: 6, replicationFactor: 2 }])
      return (await client.admin().listTopics()).filter(({ name }) => name === 'pairs')
    })
    t.equal(topic?.partitions.filter(({ replicas }) => replicas.includes(controllerId)).length, 0)
    cluster.machine(controllerId).losePower()
    await cluster.until(() => !other.isOutOfSpace(controllerId))
  }),
)

t.test('a full leader hands over while a reassignment is waiting for its new replica', (t) =>
  Scene.run(
    async (scene) => {
      const { cluster } = scene
      await cluster.reassign('orders', [1, 2, 3])
      await scene.fill(low, 4)
      await cluster.startReassignment('orders', [4, 2, 3])
      await cluster.pass(1000)
      t.equal(scene.replica(4).log.end, 0, 'nothing is copied to a full disk')
      await scene.fill(low, 1)
      t.equal(await scene.tryProduce(), '')
      cluster.machine(4).fillDisk(null)
      await cluster.until(() => scene.leader === 4)
    },
    { brokers: 4 },
  ),
)

t.test('a full follower of a tiered partition deletes what its leader has uploaded', (t) =>
  Scene.run(
    async (scene) => {
      await scene.fill(exhausted, 3)
      await scene.produce(1)
      const configs = { 'remote.storage.enable': 'true', 'local.retention.bytes': '100000' }
      await scene.cluster.withClient((client) =>
        client.admin().alterConfigs({ type: 'topic', name: 'orders' }, configs),
      )
      await scene.cluster.until(() => scene.replica(3).log.start > 0)
      const { start, manifest } = scene.replica(3).log
      t.equal(manifest.start, 0)
      t.ok(uploadedEnd(manifest) >= start, 'its manifest lists what it has deleted')
      await scene.untilRecovered()
      t.same(scene.cluster.eventsOf(3, 'replica.installed'), [])
      await scene.cluster.until(() => scene.leader === 1)
      scene.replica(1).transferLeadership(3)
      await scene.cluster.until(() => scene.leader === 3)
      t.equal((await scene.cluster.consume('orders')).length, 22)
    },
    { settings: { 'remote.log.storage.system.enable': true, 'remote.log.manager.task.interval.ms': 500 } },
  ),
)

t.test('the balancer moves a replica off a full broker although it is behind', (t) =>
  Scene.run(
    async (scene) => {
      const { cluster } = scene
      await cluster.reassign('orders', [1, 2, 3])
      await scene.fill(low, 3)
      await scene.produce(1)
      await cluster.until(() => !scene.replica(1).inSync.includes(3))
      await cluster.withClient((client) =>
        client.admin().alterConfigs({ type: 'broker', name: '' }, { 'lograft.balancer.enable': 'true' }),
      )
      await cluster.until(() => !scene.broker(3).isOutOfSpace(3))
      t.same(scene.replica(1).voters.toSorted(), [1, 2, 4])
    },
    { brokers: 4, settings: { 'lograft.balancer.absence.ms': 2000 } },
  ),
)

t.test('a disk without inodes is out of space until a new replica can be created', (t) =>
  Scene.run(async (scene) => {
    const { cluster } = scene
    const { disk } = cluster.machine(3)
    const faultOf = disk.faultOf.bind(disk)
    disk.faultOf = (operation) =>
      operation.kind === 'mkdir' ? { code: 'ENOSPC', written: 0 } : faultOf(operation)
    await cluster.withClient((client) =>
      client.admin().createTopics([{ name: 'new', partitions: 1, replicationFactor: 3 }]),
    )
    await cluster.until(() => scene.broker(1).isOutOfSpace(3))
    await cluster.pass(10_000)
    t.equal(cluster.eventsOf(3, 'disk.low').length, 1)
    disk.faultOf = faultOf
    await scene.untilRecovered()
  }),
)
