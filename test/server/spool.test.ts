import t from 'tap'
import { Produce } from '../../src/protocol/apis/produce.ts'
import { batchOf } from '../handlers/fixture.ts'
import { dataDir, Node } from '../support/node.ts'
import { frameOf } from './fixture.ts'
import { turns } from './world.ts'

t.test('a start removes its own files from the spool, and no others', async (t) => {
  const node = await Node.start(t)
  node.mount.mkdir(`${dataDir}/spool`)
  for (const name of ['17', 'mail']) node.mount.open(`${dataDir}/spool/${name}`, 'create').close()
  await node.restart()
  t.strictSame(node.mount.list(`${dataDir}/spool`), ['mail'])
})

t.test('a spool that cannot be cleared does not prevent a start', async (t) => {
  const node = await Node.start(t)
  node.mount.mkdir(`${dataDir}/spool`)
  node.mount.open(`${dataDir}/spool/17`, 'create').close()
  node.onDisk = ({ path }) => (path.includes('/spool') ? { code: 'EIO' } : undefined)
  await node.restart()
  t.ok(node.eventNames('warn').includes('spool.unavailable'))
})

t.test('a spooled batch with acks 0 is stored although its producer has ended the connection', async (t) => {
  const node = await Node.start(t, { settings: { 'lograft.requests.bytes.max': 1_048_576 } })
  await node.createTopic('events', 1)
  const produce = (acks: number, value: string) => {
    const partitionData = [{ index: 0, records: [batchOf([value], { timestamp: node.clock.now() })] }]
    return { acks, timeoutMs: 1000, topicData: [{ name: 'events', partitionData }] }
  }
  const frame = frameOf(Produce, 7, produce(0, 'x'.repeat(900_000)))
  const { frames } = await node.connect()
  frames.write(frame.subarray(0, 850_000))
  await turns()
  t.equal(node.files(/spool\/\d+$/).length, 1)
  frames.write(frame.subarray(850_000))
  frames.end()
  await frames.closed
  const { responses } = await node.ask(Produce, produce(-1, 'next'))
  t.equal(responses[0]?.partitionResponses[0]?.baseOffset, 1)
})
