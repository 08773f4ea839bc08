// @slow simulates minutes of virtual time
/** The kit with consumer groups of KIP-848 and share groups. */
import t from 'tap'
import type { ConsumerRecord } from '../../../client/client.ts'
import { collect, values } from '../../client/contract/context.ts'
import { gate } from '../../client/contract/share-groups.ts'
import { simulated } from '../../client/simulated.ts'
import { whole } from '../../support/whole.ts'

t.test('settled waits until a consumer group has been assigned, has fetched and has committed', async (t) => {
  await simulated({}, async ({ cluster, client, send }) => {
    const records: ConsumerRecord[] = []
    cluster.faults.delayRequests({ api: 'ListOffsets', ms: 500 })
    void collect(client.consumer({ topics: ['jobs'], groupId: 'g', groupProtocol: 'consumer' }), records)
    await cluster.settled({ groups: ['g'] })
    await send(1)
    await cluster.settled()
    t.same(values(records), ['0'])
    t.match(await client.admin().committedOffsets('g'), whole([{ offset: 1 }]))
  })
})

t.test('settled waits for the unfinished records of a share group', async (t) => {
  await simulated({}, async ({ cluster, client, send }) => {
    await send(2)
    const { opened, open } = gate()
    const handled: number[] = []
    void client
      .shareConsumer({ topics: ['jobs'], groupId: 'g', discardFailed: true, concurrency: 2 })
      .run(async ({ offset }) => {
        if (offset === 3) await opened
        handled.push(offset)
      })
    await cluster.settled({ groups: ['g'] })
    await send(3)
    await t.rejects(
      cluster.settled({ timeoutMs: 1000 }),
      whole({
        name: 'ClusterTimeout',
        pending: ["group 'g' has a lag of 1 in jobs-0 (start offset 3)"],
      }),
    )
    open()
    await cluster.settled()
    t.same(handled, [0, 1, 2, 4, 3])
  })
})

t.test('after a restore, members of both types join again and start where the checkpoint was', async (t) => {
  await simulated({}, async ({ cluster, client, send }) => {
    const [consumed, shared]: [ConsumerRecord[], ConsumerRecord[]] = [[], []]
    void collect(client.consumer({ topics: ['jobs'], groupId: 'c', groupProtocol: 'consumer' }), consumed)
    void client
      .shareConsumer({ topics: ['jobs'], groupId: 's', discardFailed: true })
      .run((record) => shared.push(record))
    await cluster.settled({ groups: ['c', 's'] })
    await send(1)
    await cluster.settled()
    const checkpoint = await cluster.checkpoint()
    await send(2)
    await cluster.settled()
    await checkpoint.restore()
    await client.producer().sendAll(['a', 'b', 'c'].map((value) => ({ topic: 'jobs', value })))
    await cluster.settled()
    for (const records of [consumed, shared]) t.same(values(records), ['0', '0', '1', 'a', 'b', 'c'])
  })
})
