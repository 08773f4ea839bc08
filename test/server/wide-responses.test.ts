/** Small requests whose responses grow with the broker's state, from many connections at once. */
import t from 'tap'
import { errorName } from '../../src/base/error-codes.ts'
import { unrestricted } from '../../src/handlers/access.ts'
import { handler } from '../../src/handlers/handler.ts'
import { DescribeGroups } from '../../src/protocol/apis/describe-groups.ts'
import { ListGroups } from '../../src/protocol/apis/list-groups.ts'
import { OffsetFetch } from '../../src/protocol/apis/offset-fetch.ts'
import { SyncGroup } from '../../src/protocol/apis/sync-group.ts'
import { Node } from '../support/node.ts'
import { startServer } from './fixture.ts'
import { turns } from './world.ts'

const isWide = true

t.test('few wide responses of an API are built at a time, and none for a client that has left', async (t) => {
  const started: { name: string; complete(): void }[] = []
  const { client } = await startServer([
    handler(
      DescribeGroups,
      unrestricted,
      ({ groups }) =>
        new Promise((resolve) =>
          started.push({ name: groups.join(), complete: () => resolve({ groups: [] }) }),
        ),
      { isWide },
    ),
    handler(ListGroups, unrestricted, () => ({ errorCode: 0, groups: [] }), { isWide }),
  ])
  for (const name of ['a', 'b', 'left', 'c', 'd']) {
    const asking = await client()
    asking.ask(DescribeGroups, 0, { groups: [name] })
    await turns(20)
    if (name === 'left') asking.destroy()
  }
  const other = await client()
  other.ask(ListGroups, 0, {})
  t.ok(await other.frame(), 'other APIs pass them')
  const names = () => started.map(({ name }) => name)
  t.strictSame(names(), ['a', 'b'])
  started[0]?.complete()
  await turns(20)
  t.strictSame(names(), ['a', 'b', 'c'])
})

t.test('responses that nobody reads stay near their share, whatever their API', async (t) => {
  const bytesMax = 4 * 2 ** 20
  const assignment = Buffer.alloc(2 ** 20)
  let commit = (): void => {}
  const committed = new Promise<void>((resolve) => {
    commit = resolve
  })
  const sync = handler(SyncGroup, unrestricted, () => committed.then(() => ({ errorCode: 0, assignment })))
  const { client, server, events } = await startServer([sync], { 'lograft.responses.bytes.max': bytesMax })
  const ask = async () => {
    const asking = await client()
    asking.ask(SyncGroup, 0, { groupId: 'g', generationId: 1, memberId: 'm', assignments: [] })
    return asking
  }
  const idle = await Promise.all(Array.from({ length: 30 }, ask))
  for (const one of idle) one.pause()
  await turns(50)
  commit()
  let peakBytes = 0
  for (let turn = 0; turn < 100; turn++) {
    await turns(1)
    peakBytes = Math.max(peakBytes, server.memoryUses.responses.bytes)
  }
  t.ok(peakBytes > bytesMax && peakBytes < 2 * bytesMax, `${peakBytes} bytes`)
  t.match(
    events.find(({ event }) => event === 'request.refused'),
    { message: /SyncGroup v0: .*no memory is free for a response/ },
  )
  t.ok(await (await ask()).frame(), 'the spool has made room for a client that reads')
})

t.test('OffsetFetch does not repeat the metadata of a partition without limit', async (t) => {
  const node = await Node.start(t)
  await node.createTopic('events')
  await node.commit('g', 'events', 1)
  const errorOf = async (length: number) => {
    const topics = [{ name: 'events', partitionIndexes: Array.from({ length }, () => 0) }]
    return errorName((await node.ask(OffsetFetch, { groupId: 'g', topics }, 7)).errorCode)
  }
  t.equal(await errorOf(1001), 'NONE')
  t.equal(await errorOf(1002), 'INVALID_REQUEST')
})
