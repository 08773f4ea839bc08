// @slow
/** A disk that lograft itself or another program fills: what is reserved, and how room is made again. */
import t, { type Test } from 'tap'
import { clusterLogName } from '../../../src/broker/partitions/internal-topics.ts'
import { withTimeout } from '../../../src/io/waiting.ts'
import { dataDir, Node } from '../../support/node.ts'
import { whole } from '../../support/whole.ts'

const capacityBytes = 8_000_000
const reservedBytes = capacityBytes / 16

/** Another program takes all but `leftBytes` of the disk. */
function fill(node: Node, leftBytes: number): void {
  const file = node.mount.open('/srv/other', 'create')
  file.write([Buffer.alloc(node.mount.freeBytes('/srv') - leftBytes)], 0)
  file.close()
}

t.test('small records to many partitions do not use up the reserve', async (t) => {
  const node = await Node.start(t, { capacityBytes })
  await node.createTopic('orders', 40)
  for (let partition = 0; partition < 40; partition++) {
    await node.produce('orders', ['x'.repeat(40_000)], { partition })
  }
  fill(node, reservedBytes + 20_000)
  await node.clock.advance(1000)
  for (let partition = 0; partition < 40; partition++) await node.produce('orders', ['x'], { partition })
  const free = node.mount.freeBytes('/srv')
  t.ok(free > reservedBytes * 0.9, `${free} bytes are free, and ${reservedBytes} are reserved`)
})

t.test('preallocation does not take the space that records need', async (t) => {
  const node = await Node.start(t, { capacityBytes })
  await node.createTopic('orders', 40)
  for (let partition = 0; partition < 40; partition++) {
    await node.produce('orders', ['x'.repeat(140_000)], { partition })
  }
  fill(node, reservedBytes + 200_000)
  await node.clock.advance(1000)
  for (let partition = 0; partition < 40; partition++) {
    t.equal(await node.produce('orders', ['x'], { partition }), 1)
  }
  t.strictSame(node.eventNames('error'), [])
})

t.test('a topic can be created and deleted on a disk without any room', async (t) => {
  const node = await Node.start(t, { capacityBytes })
  await node.createTopic('large', 1)
  for (let i = 0; i < 20; i++) await node.produce('large', ['x'.repeat(100_000)])
  fill(node, 0)
  t.match(await node.inTime(node.createTopic('more', 2)), 'KAFKA_STORAGE_ERROR')
  t.equal(await node.inTime(node.deleteTopic('large')), 'NONE')
  await node.clock.advance(2000)
  t.match(await node.inTime(node.createTopic('again', 2)), /-/)
  t.equal(await node.produce('more', ['x'], { partition: 1 }), 0, 'it is served since there is room')
})

/** Starts a broker whose group coordinator cannot write, and deletes a topic with a committed offset. */
async function deleteWhileGroupsWait(t: Test) {
  const node = await Node.start(t, { capacityBytes, settings: { 'lograft.preallocate.bytes.max': 0 } })
  await node.createTopic('orders')
  t.equal(await node.commit('billing', 'orders', 7), 'NONE')
  node.disk.fill(0)
  await node.clock.advance(1000)
  const faultOf = node.disk.faultOf.bind(node.disk)
  node.disk.faultOf = (operation) => {
    const isOfGroups = operation.path.endsWith('.log') && !operation.path.includes(clusterLogName)
    const isRefused = isOfGroups && operation.kind === 'write' && node.disk.freeBytes() < reservedBytes
    return isRefused ? { code: 'ENOSPC', written: 0 } : faultOf(operation)
  }
  const soon = <T>(outcome: Promise<T>) =>
    node.inTime(withTimeout(node.clock, outcome, 10_000, () => 'hangs'))
  t.equal(await soon(node.deleteTopic('orders')), 'NONE')
  return { node, soon }
}

t.test('DeleteTopics is answered while the log of the groups waits for room', async (t) => {
  const { node } = await deleteWhileGroupsWait(t)
  t.ok(node.eventNames('warn').includes('offsets.kept'))
  node.disk.fill(null)
  await node.clock.advance(2000)
  await node.inTime(node.createTopic('orders'))
  t.equal(await node.inTime(node.committed('billing', 'orders')), -1)
})

t.test('a broker stops while the log of the groups waits for room', async (t) => {
  const { node, soon } = await deleteWhileGroupsWait(t)
  t.equal(await soon(node.stop()), undefined)
  node.disk.fill(null)
  await node.start()
  await node.createTopic('orders')
  t.equal(await node.committed('billing', 'orders'), -1)
})

t.test('all partitions that could not be opened on a full disk are opened when there is room', async (t) => {
  const node = await Node.start(t, { capacityBytes })
  await node.createTopic('first')
  fill(node, 0)
  t.match(await node.inTime(node.createTopic('orders', 38)), 'KAFKA_STORAGE_ERROR')
  t.match(
    node.events.find(({ event }) => event === 'partition.offline'),
    { message: /reopened automatically/ },
  )
  node.mount.remove('/srv/other')
  await node.clock.advance(2000)
  for (let partition = 0; partition < 38; partition++) {
    t.equal(await node.produce('orders', ['x'], { partition }), 0)
  }
})

t.test('files of a deleted topic are removed as soon as there is a descriptor', async (t) => {
  const node = await Node.start(t)
  await node.createTopic('orders')
  node.disk.openFilesMax = 0
  t.equal(await node.inTime(node.deleteTopic('orders')), 'NONE')
  node.disk.openFilesMax = Infinity
  t.not(node.mount.list(`${dataDir}/deleted`).length, 0)
  await node.clock.advance(1000)
  t.same(node.mount.list(`${dataDir}/deleted`), [])
  t.notOk(node.events.some(({ event }) => event === 'folder.remove.failed'))
})

t.test('a partition that cannot be created without inodes is reported once', async (t) => {
  const node = await Node.start(t, { capacityBytes })
  const faultOf = node.disk.faultOf.bind(node.disk)
  node.disk.faultOf = (operation) =>
    operation.kind === 'mkdir' ? { code: 'ENOSPC', written: 0 } : faultOf(operation)
  await node.inTime(node.createTopic('orders'))
  await node.clock.advance(5000)
  t.equal(node.eventNames('error').filter((event) => event === 'partition.offline').length, 1)
  node.disk.faultOf = faultOf
  await node.clock.advance(3000)
  t.equal(await node.produce('orders', ['x']), 0)
})

t.test('the minimum in force is logged only if a configured minimum is capped', async (t) => {
  const reports = async (settings: Record<string, number>) =>
    (await Node.start(t, { capacityBytes, settings })).events.filter(
      ({ event }) => event === 'disk.minimum.capped',
    )
  t.match(await reports({ 'lograft.disk.free.bytes.min': 2_000_000 }), whole([{ message: /uses 500000,/ }]))
  t.strictSame(await reports({ 'lograft.disk.free.bytes.min': 500_000 }), [])
  t.strictSame(await reports({}), [])
})
