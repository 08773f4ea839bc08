// @slow simulates three brokers for minutes of virtual time
import t from 'tap'
import { channels } from '../../../client/base/diagnostics.ts'
import type { ConsumerOptions } from '../../../client/client.ts'
import { SilenceWatch } from '../../../client/connection/silence-watch.ts'
import { ConsumerGroupHeartbeat } from '../../../src/protocol/apis/consumer-group-heartbeat.ts'
import { CreateTopics } from '../../../src/protocol/apis/create-topics.ts'
import { DescribeConfigs } from '../../../src/protocol/apis/describe-configs.ts'
import { EndTxn } from '../../../src/protocol/apis/end-txn.ts'
import { Fetch } from '../../../src/protocol/apis/fetch.ts'
import { FindCoordinator } from '../../../src/protocol/apis/find-coordinator.ts'
import { Heartbeat } from '../../../src/protocol/apis/heartbeat.ts'
import { InitProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { JoinGroup } from '../../../src/protocol/apis/join-group.ts'
import { LeaveGroup } from '../../../src/protocol/apis/leave-group.ts'
import { ListGroups } from '../../../src/protocol/apis/list-groups.ts'
import { OffsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { OffsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { ShareFetch } from '../../../src/protocol/apis/share-fetch.ts'
import { ShareGroupHeartbeat } from '../../../src/protocol/apis/share-group-heartbeat.ts'
import { SyncGroup } from '../../../src/protocol/apis/sync-group.ts'
import { method } from '../../sim/bugs/patch.ts'
import { isLongRun } from '../../support/long-run.ts'
import { type Stage, stallOf } from './silent-machines.ts'

type Api = { readonly key: number; readonly name: string }

/**
 * The longest time that a client may take to recover. It allows for an election, failure detection and two heartbeats.
 * It is below `requestTimeoutMs`, so a client that merely waits for its timeout fails the test.
 */
const stallMsMax = 20_000

let nextSeed = 1
function check(title: string, program: (stage: Stage) => Promise<void>): void {
  const seeds = Array.from({ length: isLongRun ? 10 : 1 }, () => nextSeed++)
  t.test(title, { timeout: 300_000 }, async (t) => {
    for (const seed of seeds) {
      const stallMs = Math.round(await stallOf(seed, program))
      t.ok(stallMs < stallMsMax, `seed ${seed}: progress after ${stallMs} ms`)
    }
  })
}

/** Triggers a rebalance, during which the broker that receives `api` stops responding. The group must recover. */
const rebalance = (api: Api, options: Partial<ConsumerOptions>) => async (stage: Stage) => {
  const seen = new Set<string>()
  const join = () => {
    const consumer = stage
      .connect()
      .consumer({ groupId: 'g', topics: ['orders'], from: 'beginning', ...options })
    void consumer.run(({ value }) => void seen.add(`${value}`))
    return consumer
  }
  const first = join()
  await stage.roundTrip(seen)
  const silent = stage.silenceAt(api)
  const second = join()
  if (api === LeaveGroup) await first.close()
  await silent
  const members = api === LeaveGroup ? [second] : [first, second]
  await stage.cluster.until(() => members.every(({ assignment }) => assignment.length > 0))
  await stage.roundTrip(seen)
}

const classic = [
  FindCoordinator,
  JoinGroup,
  Heartbeat,
  OffsetCommit,
  SyncGroup,
  OffsetFetch,
  Fetch,
  LeaveGroup,
]
const groups: readonly [name: string, Partial<ConsumerOptions>, readonly Api[]][] = [
  ['an eager group', { groupProtocol: 'classic', assignors: ['range'] }, classic],
  ['a cooperative group', { groupProtocol: 'classic', assignors: ['cooperative-sticky'] }, classic],
  ['a consumer group', { groupProtocol: 'consumer' }, [ConsumerGroupHeartbeat, OffsetCommit, OffsetFetch]],
]
for (const [name, options, apis] of groups)
  for (const api of apis)
    check(`${name} rebalances when a machine dies at ${api.name}`, rebalance(api, options))

for (const api of [ShareGroupHeartbeat, ShareFetch]) {
  check(
    `a worker continues when a machine dies at ${api.name}`,
    async ({ connect, silenceAt, roundTrip }) => {
      const seen = new Set<string>()
      const silent = silenceAt(api)
      const worker = connect().shareConsumer({
        groupId: 'g',
        discardFailed: true,
        topics: ['orders'],
        from: 'beginning',
      })
      void worker.run(({ value }) => void seen.add(`${value}`))
      await silent
      await roundTrip(seen)
    },
  )
}

for (const api of [InitProducerId, Produce, EndTxn]) {
  check(`a transaction commits when a machine dies at ${api.name}`, async ({ connect, silenceAt }) => {
    void silenceAt(api)
    const producer = connect().producer({ transactionalId: 'id' })
    await producer.transaction((transaction) => transaction.send({ topic: 'orders', value: 'paid' }))
  })
}

for (const api of [ListGroups, DescribeConfigs, CreateTopics]) {
  check(`admin calls complete when a machine dies at ${api.name}`, async ({ connect, silenceAt }) => {
    void silenceAt(api)
    const admin = connect().admin()
    await admin.listGroups()
    await admin.describeConfigs({ type: 'topic', name: 'orders' })
    await admin.createTopics([{ name: 'returns', replicationFactor: 1 }])
  })
}

t.test('a planted bug is found: a join waits for its timeout at a silent coordinator', async (t) => {
  t.teardown(method(SilenceWatch.prototype, 'start', () => () => {})())
  await t.rejects(stallOf(1, rebalance(JoinGroup, { groupProtocol: 'classic' })), /this does not hold/)
})

t.test('a join that waits for a slow member keeps its connection', (t) =>
  stallOf(1, async ({ cluster, connect }) => {
    const options = { groupId: 'g', topics: ['orders'], groupProtocol: 'classic' } as const
    const slow = connect().consumer({ ...options, heartbeatIntervalMs: 14_000 })
    void slow.run(() => {})
    await cluster.until(() => slow.assignment.length > 0)
    const lost: string[] = []
    const onLoss = (event: unknown) => void lost.push((event as { reason: Error }).reason.message)
    channels.disconnected.subscribe(onLoss)
    t.teardown(() => channels.disconnected.unsubscribe(onLoss))
    const second = connect().consumer(options)
    void second.run(() => {})
    await cluster.until(() => second.assignment.length > 0)
    t.strictSame(lost, [])
  }),
)
