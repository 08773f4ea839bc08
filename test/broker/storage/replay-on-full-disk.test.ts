/** A broker that is killed with records in its write-ahead log, and starts on a disk that has filled up. */
import t, { type Test } from 'tap'
import { Node } from '../../support/node.ts'

const capacityBytes = 16_000_000
const settings = { walFileBytes: 1_048_576, 'lograft.preallocate.bytes.max': 0 }
const values = Array.from({ length: 10 }, (_, index) => `${index}`.padEnd(10_000, '.'))

async function killedWith(t: Test, leftBytes: number): Promise<Node> {
  const node = await Node.start(t, {
    capacityBytes,
    settings,
  })
  await node.createTopic('orders')
  for (const value of values) await node.produce('orders', [value])
  node.kill()
  node.disk.fill(leftBytes)
  await node.start()
  return node
}

t.test('replay uses the space that is reserved for deletions', async (t) => {
  // The reserve is a sixteenth of the disk, and other writes stop at half of it.
  const node = await killedWith(t, 200_000)
  t.ok(node.eventNames('info').includes('log.replayed'))
  t.equal((await node.consume('orders')).length, values.length)
  t.equal(await node.produce('orders', ['more']), 'KAFKA_STORAGE_ERROR')
})

t.test('without space for the replay, the records stay in the write-ahead log until there is', async (t) => {
  const node = await killedWith(t, 0)
  t.notOk(node.eventNames('info').includes('log.replayed'))
  await node.restart()
  node.disk.fill(null)
  await node.clock.advance(30_000)
  t.equal((await node.consume('orders')).length, values.length)
  t.equal(await node.produce('orders', ['more']), values.length)
})

t.test('replay leaves enough space to delete a topic', async (t) => {
  const node = await Node.start(t, { capacityBytes, settings })
  await node.createTopic('orders', 40)
  for (const size of [10, 12_000]) {
    for (let partition = 0; partition < 40; partition++)
      await node.produce('orders', ['.'.repeat(size >> (partition / 6))], { partition })
  }
  node.kill()
  node.disk.fill(0)
  await node.start()
  t.equal(await node.deleteTopic('orders'), 'NONE')
})
