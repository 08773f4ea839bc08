/** Requests that arrive slowly delay no other client. */
import t from 'tap'
import { crc32c } from '../../src/base/crc32c.ts'
import { unrestricted } from '../../src/handlers/access.ts'
import { handler } from '../../src/handlers/handler.ts'
import { WaitList } from '../../src/io/waiting.ts'
import { SyncGroup } from '../../src/protocol/apis/sync-group.ts'
import { whole } from '../support/whole.ts'
import { type Client, frameOf, startServer } from './fixture.ts'
import { turns } from './world.ts'

const bytesMax = 1_048_576
const chunkBytes = 50_000
const checksumOf = (bytes: Buffer): string => String(crc32c(bytes))

function requestOf(bytes: number, text: string) {
  const assignment = Buffer.alloc(bytes, text)
  const request = {
    groupId: 'g',
    generationId: 1,
    memberId: 'm',
    assignments: [{ memberId: 'm', assignment }],
  }
  return { frame: frameOf(SyncGroup, 3, request), checksum: checksumOf(assignment) }
}

const responseOf = async (client: Client) =>
  (await client.answer(SyncGroup, 3))?.response.assignment.toString()

/** Ten clients with requests of 400 kB, to which the server responds with their checksums. */
async function start(beforeResponse = async () => {}) {
  const echo = handler(SyncGroup, unrestricted, async ({ assignments }) => {
    await beforeResponse()
    return {
      errorCode: 0,
      assignment: Buffer.from(assignments.map(({ assignment }) => checksumOf(assignment)).join()),
    }
  })
  const fixture = await startServer([echo], { 'lograft.requests.bytes.max': bytesMax })
  const slow = await Promise.all(
    Array.from({ length: 10 }, async (_, index) => ({
      client: await fixture.client(),
      ...requestOf(399_000, `slow ${index}.`),
    })),
  )
  let at = 0
  return {
    ...fixture,
    slow,
    async sendUpTo(end: number) {
      for (; at < end; at += chunkBytes) {
        for (const { client, frame } of slow) client.write(frame.subarray(at, at + chunkBytes))
        await turns()
      }
    },
    async isServed(bytes: number) {
      const [client, { frame, checksum }] = [await fixture.client(), requestOf(bytes, 'fast')]
      for (let from = 0; from < frame.length; from += chunkBytes)
        client.write(frame.subarray(from, from + chunkBytes))
      client.write(frame)
      return (await responseOf(client)) === checksum && (await responseOf(client)) === checksum
    },
    async intactCount() {
      let count = 0
      for (const { client, checksum } of slow) if ((await responseOf(client)) === checksum) count++
      return count
    },
    held: () => [
      fixture.server.memory.requestBytes,
      fixture.spool.bytes,
      fixture.spool.disk.list('/data/spool').length,
    ],
  }
}

t.test('small and large requests pass uploads that exceed the memory', async (t) => {
  const { server, sendUpTo, isServed, intactCount, held } = await start()
  await sendUpTo(300_000)
  t.ok(server.memory.requestBytes < bytesMax)
  t.ok(await isServed(4))
  t.ok(await isServed(900_000))
  await sendUpTo(400_000)
  t.equal(await intactCount(), 10)
  t.strictSame(held(), [0, 0, 0])
})

t.test('when the disk fills up, small requests still pass, and all uploads complete', async (t) => {
  const { server, space, events, sendUpTo, isServed, intactCount, held } = await start()
  await sendUpTo(150_000)
  space.spareBytes = 0
  await sendUpTo(350_000)
  t.ok(server.memory.requestBytes >= bytesMax)
  t.strictSame(
    events.map(({ event }) => event),
    ['spool.unavailable'],
  )
  t.ok(await isServed(4))
  await sendUpTo(400_000)
  t.equal(await intactCount(), 10)
  t.strictSame(held(), [0, 0, 0])
})

t.test('complete uploads are loaded only as memory becomes free', async (t) => {
  const handlers = new WaitList()
  const resumed = handlers.wait()
  const { server, sendUpTo, intactCount } = await start(() => resumed)
  await sendUpTo(400_000)
  t.ok(server.memory.requestBytes < bytesMax + 400_000 + 10 * chunkBytes)
  handlers.resolveAll()
  t.equal(await intactCount(), 10)
})

t.test('spooled requests do not wait for the memory of the requests behind them', async (t) => {
  const { slow, sendUpTo, intactCount, held } = await start()
  await sendUpTo(350_000)
  for (const { client, frame } of slow) client.write(Buffer.concat([frame.subarray(350_000), frame]))
  t.strictSame([await intactCount(), await intactCount()], [10, 10])
  t.strictSame(held(), [0, 0, 0])
})

t.test('a request that was damaged in the spool is never handled', async (t) => {
  const { disk, spool, events, sendUpTo, intactCount } = await start()
  await sendUpTo(300_000)
  disk.damage(`/data/spool/${spool.disk.list('/data/spool')[0]}`, (bytes) => bytes.fill(0, 1000, 1001))
  await sendUpTo(400_000)
  t.equal(await intactCount(), 9)
  t.match(events, whole([{ event: 'request.failed', message: /fails its checksum/ }]))
})

t.test('clients that leave or stop sending leave nothing behind', async (t) => {
  const { slow, clock, sendUpTo, held } = await start()
  await sendUpTo(300_000)
  for (const { client } of slow.slice(5)) client.destroy()
  await clock.advance(35_000)
  t.strictSame(held(), [0, 0, 0])
})

t.test('a request that may hold secrets cannot be read from the spool', async (t) => {
  const { disk, spool, sendUpTo } = await start()
  await sendUpTo(300_000)
  const files = spool.disk.list('/data/spool').map((name) => disk.bytesOf(`/data/spool/${name}`))
  t.ok(files.length > 0)
  t.notOk(files.some((bytes) => bytes.includes('slow ')))
})
