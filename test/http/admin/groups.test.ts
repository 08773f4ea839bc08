// @slow
/** Groups over HTTP and in the metrics. */
import t, { type Test } from 'tap'
import type { ResponseFrom } from '../../../src/http/routes/all.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { startHttp } from '../fixture.ts'

const { request, client } = await startHttp(t, { 'offsets.topic.num.partitions': '2' })
const admin = client.admin()
const producer = client.producer()
async function filled(topic: string): Promise<void> {
  await admin.createTopics([{ name: topic, partitions: 2 }])
  await producer.sendAll(
    [0, 1].flatMap((partition) =>
      [1000, 2000, 3000].map((timestamp) => ({ topic, partition, timestamp, value: 'x' })),
    ),
  )
}
await filled('orders')
const reset = (group: string, body: object) => request('POST', `/api/groups/${group}/reset-offsets`, body)
const describe = async (group: string) =>
  (await request('GET', `/api/groups/${group}`)).body as ResponseFrom<'GET /api/groups/:group'>
const committed = async (group: string) =>
  (await describe(group)).partitions.map(({ committed }) => committed)
const samples = async (pattern: RegExp) =>
  String((await request('GET', '/metrics')).body)
    .split('\n')
    .filter((line) => pattern.test(line))

async function resetAndDeleteAfter(t: Test, group: string, leave: () => Promise<void>): Promise<void> {
  const remove = () => request('DELETE', `/api/groups/${group}`)
  for (const { body } of [await reset(group, { to: 'end' }), await remove()])
    t.match(body, { status: 409, code: 'NON_EMPTY_GROUP' })
  await leave()
  await reset(group, { to: 'end' })
  t.hasStrict(
    (await describe(group)).partitions,
    whole([0, 1].map(() => ({ committed: 3, lag: 0, lagSeconds: 0 }))),
  )
  t.equal((await remove()).status, 204)
  t.match(await describe(group), { status: 404 })
  t.strictSame(await samples(new RegExp(`"${group}"`)), [])
}

t.test('a group that continues from snapshots cannot be reset', async (t) => {
  await admin.createTopics([{ name: 'usage', configs: { 'cleanup.policy': 'snapshot' } }])
  const states = { initial: () => ({}), restore: () => ({}), save: () => '' }
  const consumer = await client.snapshots.consumer({
    topics: ['usage'],
    groupId: 'totals',
    stopAtEnd: true,
    ...states,
  })
  await consumer.run(() => {})
  for (const dryRun of [true, false])
    t.match((await reset('totals', { to: 'end', dryRun })).body, {
      status: 409,
      code: 'POLICY_VIOLATION',
      detail: /To skip a bad record.*To rebuild the state/,
    })
  await admin.deleteGroups(['totals'])
  await admin.deleteTopics(['usage'])
})

t.test('a reset goes to a time or shifts offsets, and its preview changes nothing', async (t) => {
  await reset('billing', { to: { timestamp: 1500 }, topics: ['orders'] })
  const shift = { to: { shiftBy: 5 }, partitions: [{ topic: 'orders', partition: 1 }] }
  const change = [{ topic: 'orders', partition: 1, from: 1, to: 3, start: 0, end: 3 }]
  t.strictSame((await reset('billing', { ...shift, dryRun: true })).body, change)
  t.strictSame(await committed('billing'), [1, 1])
  t.strictSame((await reset('billing', shift)).body, change)
  await reset('billing', { to: { shiftBy: -2 } })
  t.strictSame(await committed('billing'), [0, 1])
})

t.test('a reset that passes its preview does what that has shown, or nothing', async (t) => {
  await filled('busy')
  const toEnd = { to: 'end', topics: ['busy'] }
  const preview = async () => (await reset('slow', { ...toEnd, dryRun: true })).body
  const previewed = await preview()
  await producer.send({ topic: 'busy', partition: 0, value: 'late' })
  await reset('slow', { ...toEnd, previewed })
  t.strictSame(await committed('slow'), [3, 3])
  const refusal = { status: 409, detail: /changed since the preview/ }
  t.match((await reset('slow', { ...toEnd, previewed })).body, refusal, 'the group has moved')
  const narrow = await preview()
  await admin.createPartitions('busy', 3)
  t.match((await reset('slow', { ...toEnd, previewed: narrow })).body, refusal, 'a partition was added')
  t.strictSame(await committed('slow'), [3, 3, -1])
  await admin.deleteGroups(['slow'])
  await admin.deleteTopics(['busy'])
})

t.test('an invalid reset names its cause and changes nothing', async (t) => {
  const partitions = [{ topic: 'orders', partition: 2 }]
  const invalid: [object, number, RegExp][] = [
    [{ to: null }, 400, /^body\/to must be/],
    [{ to: true }, 400, /^body\/to must be/],
    [{ to: 'end', dryRun: null }, 400, /^body\/dryRun must be boolean/],
    [
      { to: 'end', dryrun: true },
      400,
      /unknown field 'dryrun' \(it accepts to, topics, partitions, type, dryRun, previewed\)/,
    ],
    [{ to: 'end', topics: ['orders'], partitions }, 400, /both topics and partitions/],
    [{ to: 'end', partitions }, 404, /has 2 partitions/],
    [{ to: 'end', topics: ['orders', 'nothing'] }, 404, /nothing/],
  ]
  for (const [body, status, detail] of invalid)
    t.match((await reset('billing', body)).body, { status, detail })
  t.strictSame(await committed('billing'), [0, 1])
  t.match((await reset('new', { to: { shiftBy: 1 }, topics: ['orders'] })).body, {
    status: 400,
    detail: /orders-0/,
  })
})

t.test('a topic that was created again has neither the lag nor the consumers of the old one', async (t) => {
  await filled('again')
  await reset('old', { to: 'beginning', topics: ['again'] })
  await admin.deleteTopics(['again'])
  await filled('again')
  t.strictSame((await request('GET', '/api/topics/again/consumers')).body, {
    items: [],
    unreportedBrokers: [],
  })
  t.strictSame(await samples(/^lograft_group_lag.*again/), [])
})

t.test(
  'a consumer group has epochs and assignments, and is reset and deleted once it is empty',
  async (t) => {
    await reset('modern', { to: 1, topics: ['orders'] })
    const consumer = client.consumer({ groupId: 'modern', groupProtocol: 'consumer', topics: ['orders'] })
    t.teardown(() => consumer.close())
    for await (const _ of consumer) break
    await until('the group is stable', async () => (await describe('modern')).state === 'Stable')
    const group = await describe('modern')
    const { groupEpoch, members } = group
    const assignment = [0, 1].map((partition) => ({ topic: 'orders', partition }))
    t.ok((groupEpoch ?? 0) > 0)
    t.hasStrict(
      group,
      whole({
        type: 'consumer',
        assignmentEpoch: groupEpoch,
        members: [{ memberEpoch: groupEpoch, assignment, targetAssignment: assignment }],
        partitions: assignment.map(() => ({ committed: 1, lag: 2, memberId: members[0]?.memberId })),
      }),
    )
    t.hasStrict(await describe('billing'), { type: 'classic', groupEpoch: null })
    t.hasStrict(
      (await request('GET', '/api/groups?search=modern')).body,
      whole({ items: [{ type: 'consumer' }] }),
    )
    t.hasStrict(
      (await request('GET', '/api/stats/groups?type=consumer')).body,
      whole({
        total: 1,
        items: [{ groupId: 'modern', state: 'Stable', members: 1, lag: 4 }],
      }),
    )
    t.strictSame(await samples(/"modern"|type="consumer"/), [
      'lograft_group_lag_records{group="modern",topic="orders"} 4',
      'lograft_groups{type="consumer",state="Stable"} 1',
      'lograft_group_members{group="modern",type="consumer"} 1',
      `lograft_group_epoch{group="modern",type="consumer"} ${groupEpoch}`,
    ])
    await resetAndDeleteAfter(t, 'modern', () => consumer.close())
  },
)

t.test(
  "a share group's lag leaves out what is acknowledged, and the group is reset and deleted",
  async (t) => {
    const created = await reset('queue', { to: 'beginning', topics: ['orders'], type: 'share' })
    t.hasStrict(created.body, whole([0, 1].map((partition) => ({ partition, from: -1, to: 0 }))))
    const worker = client.shareConsumer({
      groupId: 'queue',
      discardFailed: true,
      topics: ['orders'],
      concurrency: 6,
      fetchWaitMs: 50,
    })
    t.teardown(() => worker.close())
    let finish = (): void => {}
    const finished = new Promise<void>((resolve) => {
      finish = resolve
    })
    // One record stays in flight, while the one after it is accepted.
    const running = worker.run(({ partition, offset }) =>
      partition === 0 && offset === 1 ? finished : undefined,
    )
    await until(
      'five records are acknowledged',
      async () => (await describe('queue')).partitions.map(({ lag }) => lag).join() === '1,0',
    )
    const group = await describe('queue')
    const assignment = [0, 1].map((partition) => ({ topic: 'orders', partition }))
    t.hasStrict(
      group,
      whole({
        type: 'share',
        state: 'Stable',
        members: [{ memberEpoch: group.groupEpoch, assignment }],
        partitions: [{ committed: 1, end: 3, memberId: null }, { committed: 3 }],
      }),
    )
    t.ok((group.partitions[0]?.lagSeconds ?? 0) > 0)
    t.hasStrict(
      (await request('GET', '/api/stats/groups?type=share')).body,
      whole({
        total: 1,
        items: [{ members: 1, lag: 1 }],
      }),
    )
    t.hasStrict(
      (await request('GET', '/api/topics/orders/consumers')).body,
      whole({
        items: [{}, { groupId: 'queue', type: 'share', lag: 1 }],
      }),
    )
    t.hasStrict(
      (await request('GET', '/api/topics/orders/timeline?partition=0&set=retention.bytes=0')).body,
      whole({
        partitions: [
          {
            groups: [
              { groupId: 'billing', unreadDeleted: 3 },
              { groupId: 'queue', offset: 1, unreadDeleted: 1 },
            ],
          },
        ],
      }),
    )
    t.strictSame(
      await samples(
        /^lograft_(group_lag.*"queue"|group_members.*"queue"|share_acquired|share_ack.*"accept")/,
      ),
      [
        'lograft_group_lag_records{group="queue",topic="orders"} 1',
        'lograft_group_members{group="queue",type="share"} 1',
        'lograft_share_acquired_records_total 6',
        'lograft_share_acknowledged_records_total{type="accept"} 5',
      ],
    )
    t.match((await reset('billing', { to: 'end', type: 'share' })).body, {
      status: 400,
      detail: /is a classic group/,
    })
    await resetAndDeleteAfter(t, 'queue', async () => {
      finish()
      await Promise.all([worker.close(), running])
    })
  },
)

t.test('a group has a row for each partition of its topics, with the log start offset', async (t) => {
  await client.admin().createTopics([{ name: 'grown', partitions: 1 }])
  await reset('growers', { to: 'beginning', topics: ['grown'] })
  await client.producer().send({ topic: 'grown', value: 'unread' })
  await client.admin().deleteRecords([{ topic: 'grown', partition: 0, before: 1 }])
  await client.admin().createPartitions('grown', 2)
  t.match(
    (await request('GET', '/api/groups/growers')).body,
    whole({
      partitions: [
        { partition: 0, committed: 0, start: 1, end: 1, lag: 1 },
        { partition: 1, committed: -1, start: 0, end: 0, lag: -1 },
      ],
    }),
  )
})

t.test('the metric counts the records of an added partition', async (t) => {
  await filled('widened')
  await reset('wideners', { to: 'end', topics: ['widened'] })
  await admin.createPartitions('widened', 3)
  await producer.send({ topic: 'widened', partition: 2, value: 'x' })
  t.strictSame(await samples(/^lograft_group_lag.*wideners/), [
    'lograft_group_lag_records{group="wideners",topic="widened"} 1',
  ])
})
