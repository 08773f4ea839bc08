// @slow
/** A broker that stops paces its transfers while clients are active, and tells them its successors. */
import t from 'tap'
import { errorCode, errorName } from '../../../src/base/error-codes.ts'
import { Leaders } from '../../../src/broker/cluster/leaders.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { ShareGroupHeartbeat } from '../../../src/protocol/apis/share-group-heartbeat.ts'
import type { RequestInput } from '../../../src/protocol/notation.ts'
import { transfersInFlightMax } from '../../../src/replica/transfer-queue.ts'
import { batchOf } from '../../handlers/fixture.ts'
import { Member } from '../../handlers/share/member.ts'
import type { NodeClient } from '../../support/node.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'
import { connectTo, keepBusy, startWithTopic, stopMs, topic } from './stopping-cluster.ts'

t.test('with active clients, the transfers are spread over time', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    const { led } = await startWithTopic(cluster, 30)
    await keepBusy(cluster, 1)
    const transfers = () => cluster.eventsOf(1, 'replica.leader.transfer').length
    const before = transfers()
    const stopped = stopMs(cluster, 1)
    await cluster.pass(900)
    t.equal(transfers() - before, 4, 'they take 3 s together')
    const ms = await stopped
    t.ok(ms > 2500 && ms < 3700, `${led.length} partitions in ${ms} ms`)
    t.same(cluster.eventsOf(1, 'leadership.kept'), [])
  }),
)

t.test('a stop that runs out of time says so', (t) =>
  SimulatedCluster.run({ brokers: 3, settings: { 'controlled.shutdown.timeout.ms': 1 } }, async (cluster) => {
    await startWithTopic(cluster, 150)
    await cluster.stop(1)
    t.match(
      cluster.eventsOf(1, 'leadership.kept').at(0)?.message,
      /did not fit into controlled.shutdown.timeout.ms/,
    )
  }),
)

t.test('a stop is not paced where that helps nobody', async (t) => {
  const cases: Record<string, (cluster: SimulatedCluster) => Promise<number>> = {
    'no client': (cluster) => stopMs(cluster, 1),
    'an idle client that never closes': async (cluster) => {
      const client = await connectTo(cluster, 1)
      await client.metadata([])
      client.frames.pause()
      await cluster.pass(1000)
      return await stopMs(cluster, 1)
    },
    'the whole cluster stops': async (cluster) => {
      for (const id of cluster.ids) await keepBusy(cluster, id)
      return await stopMs(cluster)
    },
  }
  for (const [name, stop] of Object.entries(cases))
    await SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
      await startWithTopic(cluster, 30)
      const ms = await stop(cluster)
      t.ok(ms < 400, `${name}: ${ms} ms`)
    })
  await SimulatedCluster.run({ brokers: 1 }, async (cluster) => {
    await cluster.start()
    await cluster.createTopic(topic, 1)
    await keepBusy(cluster, 1)
    const ms = await stopMs(cluster)
    t.ok(ms < 100, `a single broker: ${ms} ms`)
  })
})

async function createShareGroup(cluster: SimulatedCluster, groupId: string): Promise<void> {
  await cluster.until(async () => {
    const any = await connectTo(cluster, 2)
    const [found] = (await any.ask(FindCoordinator, { keyType: 0, coordinatorKeys: [groupId] })).coordinators
    if (found?.errorCode !== 0) return false
    const coordinator = await connectTo(cluster, found.nodeId)
    const join = { groupId, memberId: 'founder', memberEpoch: 0, rackId: null, subscribedTopicNames: [topic] }
    return (await coordinator.ask(ShareGroupHeartbeat, join)).errorCode === 0
  })
}

t.test('the first refusal names the successor, which serves at once', (t) =>
  SimulatedCluster.run(
    { brokers: 3, settings: { stopSpreadMs: 100, 'offsets.topic.num.partitions': 1 } },
    async (cluster) => {
      const { topicId, led } = await startWithTopic(cluster, 9)
      await createShareGroup(cluster, 'g')
      const produce = async (id: number, index: number) => {
        const client = await connectTo(cluster, id)
        const records = [batchOf(['x'], { producerId: 1, producerEpoch: 0, baseSequence: 0 })]
        const topicData = [{ name: topic, partitionData: [{ index, records }] }]
        return async () =>
          (await client.ask(Produce, { acks: -1, timeoutMs: 30_000, topicData }, 10)).responses[0]
            ?.partitionResponses[0]
      }
      const fetch = async (id: number, partition: number) => {
        const client = await connectTo(cluster, id)
        const [described] = (await client.metadata([topic])).topics
        const currentLeaderEpoch = described?.partitions[partition]?.leaderEpoch ?? -1
        const partitions = [{ partition, currentLeaderEpoch, fetchOffset: 0, partitionMaxBytes: 1 }]
        const request = {
          maxWaitMs: 0,
          minBytes: 1,
          topics: [{ topicId, partitions }],
          forgottenTopicsData: [],
        }
        return async () =>
          (await client.ask(Fetch, request as RequestInput<typeof Fetch>, 16)).responses[0]?.partitions[0]
      }
      const shareFetch = async (id: number, index: number) => {
        const member = new Member(
          await connectTo(cluster, id),
          { groupId: 'g', memberId: `m${index}` },
          topicId,
        )
        member.partitions = [index]
        return async () => {
          await member.fetch({ maxWaitMs: 0 })
          return member.response?.responses[0]?.partitions[0]
        }
      }
      const follow = async (open: typeof produce | typeof fetch | typeof shareFetch, index: number) => {
        const ask = await open(1, index)
        let row = await ask()
        // A batch that is uncommitted when the leader steps down has an unknown outcome, which is no refusal.
        const servedCodes = [0, errorCode('REQUEST_TIMED_OUT')]
        while (row === undefined || servedCodes.includes(row.errorCode)) row = await ask()
        const successor = row.currentLeader.leaderId
        t.ok([2, 3].includes(successor), `${open.name}: ${errorName(row.errorCode)} names ${successor}`)
        t.equal((await (await open(successor, index))())?.errorCode ?? 0, 0)
      }
      const followers = led.flatMap((index) =>
        [produce, fetch, shareFetch].map((open) => follow(open, index)),
      )
      await cluster.pass(20)
      await Promise.all([cluster.stop(1), ...followers])
      t.equal(followers.length, 9)
    },
  ),
)

t.test('a refusal does not wait for the successor if later batches could overtake its retry', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    const { led } = await startWithTopic(cluster, 3)
    const client = await connectTo(cluster, 1)
    const partitionData = led.map((index) => ({ index, records: [batchOf(['x'])] }))
    const produce = async () =>
      (
        await client.ask(
          Produce,
          { acks: 1, timeoutMs: 30_000, topicData: [{ name: topic, partitionData }] },
          10,
        )
      ).responses[0]?.partitionResponses[0]
    const waits = t.capture(Leaders.prototype, 'whenLedAfter', Reflect.get(Leaders.prototype, 'whenLedAfter'))
    let row = await produce()
    const stopped = cluster.stop(1)
    while (row?.errorCode === 0) row = await produce()
    await stopped
    t.equal(errorName(row?.errorCode ?? 0), 'NOT_LEADER_OR_FOLLOWER')
    t.equal(waits().length, 0)
  }),
)

async function produceTo(client: NodeClient, index: number): Promise<string> {
  const topicData = [{ name: topic, partitionData: [{ index, records: [batchOf(['x'])] }] }]
  const { responses } = await client.ask(Produce, { acks: -1, timeoutMs: 30_000, topicData }, 10)
  return errorName(responses[0]?.partitionResponses[0]?.errorCode ?? -1)
}

t.test('no refusal for a pipelining producer without idempotence waits behind a commit or a transfer', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    const { led } = await startWithTopic(cluster, 120)
    const [pipelining, serial] = [await connectTo(cluster, 1), await connectTo(cluster, 1)]
    const produceToAll = async () => new Set(await Promise.all(led.map((at) => produceTo(pipelining, at))))
    t.same(await produceToAll(), new Set(['NONE']))
    const last = led.at(-1) ?? -1
    t.equal(await produceTo(serial, last), 'NONE')
    const transfers = () => cluster.eventsOf(1, 'replica.leader.transfer').length
    const before = transfers()
    const stopped = stopMs(cluster, 1)
    while (transfers() === before) await cluster.pass(1)
    const [refusals, outcome] = await Promise.all([produceToAll(), produceTo(serial, last)])
    t.same(refusals, new Set(['NOT_LEADER_OR_FOLLOWER']), 'also for partitions that have not moved yet')
    t.equal(outcome, 'NONE', 'a producer with one request in flight is still served')
    const ms = await stopped
    t.ok(ms < 1000, `the stop is not paced: ${ms} ms`)
    t.same(cluster.eventsOf(1, 'leadership.kept'), [])
  }),
)

t.test('a partition whose producer is refused moves ahead of the others', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    const { topicId, led } = await startWithTopic(cluster, 60)
    const client = await connectTo(cluster, 1)
    const last = led.at(-1) ?? -1
    await Promise.all([produceTo(client, last), produceTo(client, last)])
    const transfers = () => cluster.eventsOf(1, 'replica.leader.transfer')
    const before = transfers().length
    const stopped = cluster.stop(1)
    while (transfers().length === before) await cluster.pass(1)
    t.equal(await produceTo(client, last), 'NOT_LEADER_OR_FOLLOWER')
    await stopped
    t.has(transfers()[before + transfersInFlightMax], { replica: `${topicId}-${last}` })
  }),
)

t.test('requests for metadata between batches do not make each batch wait for the previous commit', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    const { led } = await startWithTopic(cluster, 3)
    const client = await connectTo(cluster, 1)
    const durationOf = async (batches: number): Promise<number> => {
      const startMs = cluster.clock.monotonic()
      const both = () => [produceTo(client, led[0] ?? -1), client.metadata([topic])]
      await Promise.all(Array.from({ length: batches }, both).flat())
      return cluster.clock.monotonic() - startMs
    }
    await durationOf(1)
    const [oneMs, manyMs] = [await durationOf(1), await durationOf(20)]
    t.ok(manyMs < 4 * oneMs, `${oneMs} ms for one batch, and ${manyMs} ms for 20`)
  }),
)

t.test('a rolling restart neither reorders nor duplicates the batches of an idempotent producer', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    await startWithTopic(cluster, 3)
    const sends: Promise<{ offset: number | bigint }>[] = []
    await cluster.withClient(async (client) => {
      const producer = client.producer()
      let isOver = false
      const restart = async (): Promise<void> => {
        for (const id of cluster.ids) {
          await cluster.stop(id)
          await cluster.start(id)
          await cluster.untilInSync()
        }
        isOver = true
      }
      const restarted = restart()
      for (; !isOver; await cluster.pass(3))
        sends.push(producer.send({ topic, partition: 0, value: String(sends.length) }))
      await Promise.all([restarted, ...sends])
    })
    t.strictSame(
      await cluster.consume(topic),
      sends.map((_, at) => `${at} ${at}`),
    )
  }),
)
