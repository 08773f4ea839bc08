/** Deferred records are sent as they were announced, or not at all. */
import t from 'tap'
import { assert } from '../../../src/base/assert.ts'
import { sizeOf } from '../../../src/base/bytes.ts'
import { DeferredRecords } from '../../../src/broker/partitions/deferred-records.ts'
import type { Log } from '../../../src/log/log.ts'
import { stamp } from '../../../src/records/batch.ts'
import { emptyBatch } from '../../../src/records/empty-batch.ts'
import { batchOf } from '../../handlers/fixture.ts'
import { turns } from '../../server/world.ts'
import { Machine } from './fixture.ts'

const full = batchOf(['value'])
const empty = emptyBatch(0, 1, 0)

/** Announces some batches, and then reads `found` one at a time. Returns the error, if any. */
async function send(announced: Buffer[], found: Buffer[], preceding: Buffer[] = []) {
  let isUnfit = false
  const extent = {
    offset: 0,
    nextOffset: announced.length,
    bytes: sizeOf(announced),
    lastEpoch: 0,
    bytesBefore: 0,
    isCached: true,
  }
  const read = (offset: number) => {
    const batches = found.slice(offset, offset + 1)
    return { batches, bytes: sizeOf(batches), nextOffset: offset + batches.length }
  }
  const onUnfit = () => {
    isUnfit = true
  }
  const log = { read }
  const pinned = {
    extent,
    isInLog: () => true,
    read: async (offset: number) => read(offset),
    readBytes: () => Promise.reject(new Error('small batches are sent whole')),
    release: () => {},
  }
  const records = new DeferredRecords(
    { name: 't-0', log, onUnfit, waitFor: (read) => Promise.resolve(read) },
    pinned,
    preceding,
  )
  try {
    for (let left = records.length; left > 0;) left -= sizeOf(await records.next(1))
    return { isUnfit }
  } catch (error) {
    return { isUnfit, message: (error as Error).message }
  }
}

t.test('unchanged batches are sent, also with single empty ones between them', async (t) => {
  const batches = [empty, full, empty, full]
  t.strictSame(await send(batches, batches, [full]), { isUnfit: false })
})

t.test('a log that was compacted, rewritten or truncated meanwhile fails the read', async (t) => {
  const changes = {
    compacted: [full, empty, full],
    'larger in the middle': [full, batchOf(['x'.repeat(200)]), full],
    'larger at the end': [full, full, batchOf(['longer value'])],
    truncated: [full],
  }
  for (const [name, found] of Object.entries(changes))
    t.match(await send([full, full, full], found), { isUnfit: true, message: /have changed/ }, name)
})

t.test('adjacent empty batches fail the read, across pieces and after the records before', async (t) => {
  const failure = { isUnfit: true, message: /adjacent empty batches/ }
  t.match(await send([full, empty, empty], [full, empty, empty]), failure)
  t.match(await send([empty, full], [empty, full], [full, empty]), failure)
})

t.test('batches that a new leader has replaced by others of the same size fail the read', async (t) => {
  const { partition, replica, close } = await new Machine().open()
  t.teardown(close)
  const { epoch } = replica
  const log = replica.log as Log
  for (let count = 0; count < 4; count++) replica.propose(batchOf(['committed']))
  await turns()
  const pinned = partition.deferrableExtent(0, { maxBytes: 1000, boundOffset: 3 })
  assert(pinned?.extent.nextOffset === 3, 'three batches can be deferred')
  const records = partition.defer(pinned, [])
  t.match(String(await records.next(1)), 'committed')

  // A follower does this when a majority has lost committed records, which `flush.messages` above 1 allows.
  // The mark and two batches take the positions of three, so the log still ends where the replica expects.
  log.truncate(log.positionOf(1))
  log.appendControlEntry({ kind: 'epochStart', leaderId: 2 }, epoch + 1)
  for (const baseOffset of [1, 2]) {
    const batch = batchOf(['undecided'])
    stamp(batch, 0, { baseOffset, leaderEpoch: epoch + 1 })
    log.append(batch)
  }
  log.stage()
  await log.sync()
  await t.rejects(records.next(1000), /deleted or replaced.*epoch/)
})
