/** A log finds exactly its damaged batches, serves the others, and gets the damaged ones from its peers. */
import t from 'tap'
import { OutOfResources } from '../../../src/base/errors.ts'
import { readKeptPatch } from '../../../src/log/damage/kept-patch.ts'
import { verify } from '../../../src/log/recovery/verify.ts'
import { SegmentDamaged } from '../../../src/log/segment/segment.ts'
import * as batch from '../../../src/records/batch.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import type { DiskOperation } from '../../../src/testkit/world/sim-disk.ts'
import { whole } from '../../support/whole.ts'
import {
  append,
  type BatchShape,
  Bench,
  batchAt,
  directory,
  flush,
  readAll,
  segmentPath,
  startEpoch,
} from '../fixture.ts'
import { type Copy, copyOf, flip, patch, placeOf, replicate, sourceOf } from './replicas.ts'

/** One segment without producer checkpoints, so that a start after a crash reads every batch. */
const oneSegment = { settings: { segmentBytesMax: 1 << 20, recoveryPointBytes: Infinity } }
const range = (offset: number, endOffset = offset + 1) => ({ offset, endOffset })

/** Its segments end at other offsets than those of its copies. */
async function leaderWith(count: number, shape: BatchShape = {}) {
  const log = await new Bench({ settings: { segmentBytesMax: 700 } }).open()
  startEpoch(log)
  for (let n = 0; n < count; n++) append(log, { producerId: n, producerEpoch: 0, baseSequence: 0, ...shape })
  await flush(log)
  return log
}

async function restart(copy: Copy, how: 'kill' | 'losePower' | 'close'): Promise<void> {
  if (how === 'close') await copy.log.close()
  else copy.bench[how]()
  copy.log = await copy.bench.open()
}

const findingsOf = async ({ bench }: Copy) =>
  (await verify({ disk: bench.mount, path: directory, expandedBytesMax: 1 << 20 })).findings

t.test('a flipped bit in any byte costs one batch until it is patched, even on a full disk', async (t) => {
  const leader = await leaderWith(24)
  const copy = await copyOf(leader)
  const { log, bench } = copy
  const lastOfSegment = log.segmentSummaries[0]!.endOffset - 1
  const before = bench.contents()
  bench.disk.fill(0)
  const wrong: unknown[] = []
  for (const offset of [0, 5, lastOfSegment, 23]) {
    for (let at = 0; at < placeOf(copy, offset).size; at++) {
      flip(copy, offset, at, (at + offset) % 8)
      await patch(log)
      const found = [log.damage, (await readAll(log, offset + 1)).length]
      if (JSON.stringify(found) !== JSON.stringify([[range(offset)], 23 - offset]))
        wrong.push({ offset, at, found })
      await patch(log, leader)
    }
  }
  t.strictSame(wrong, [])
  t.strictSame(bench.contents(), before)
})

t.test('a fetch never gets a wrong offset, length or epoch, which no checksum covers', async (t) => {
  const leader = await leaderWith(200)
  for (const at of [3, 7, 11, 15]) {
    const copy = await copyOf(leader, oneSegment)
    flip(copy, 21, at)
    const limits = { boundOffset: 200, maxBytes: 1 << 20, minOne: true }
    t.ok((await copy.log.read(0, limits)).nextOffset <= 21)
    t.ok(
      (await Promise.resolve(copy.log.read(21, limits)).catch((error: unknown) => error)) instanceof
        SegmentDamaged,
    )
  }
})

t.test(
  'a bad sector costs the batches on it, and the segment is copied if a write does not cure it',
  async (t) => {
    for (const foundBy of ['read', 'start']) {
      const leader = await leaderWith(20, { size: 900 })
      let isBad = false
      const onOperation = ({ kind, path, position = 0, bytes }: DiskOperation) => {
        if (path === segmentPath(0) && kind === 'remove') isBad = false
        const hits =
          isBad && kind === 'read' && path === segmentPath(0) && position < 8192 && position + bytes > 4096
        return hits ? { code: 'EIO' } : undefined
      }
      const copy = await copyOf(leader, { ...oneSegment, onOperation })
      isBad = true
      t.match((await findingsOf(copy))[0], { kind: 'damage', detail: /EIO/ })
      if (foundBy === 'start') await restart(copy, 'kill')
      else await patch(copy.log)
      t.strictSame(copy.log.damage, [range(4, 9)], foundBy)
      t.equal((await copy.log.read(0, { boundOffset: 20, maxBytes: 1 << 20, minOne: true })).nextOffset, 4)
      await patch(copy.log, leader)
      await restart(copy, 'close')
      t.strictSame([await readAll(copy.log), await findingsOf(copy)], [await readAll(leader), []])
    }
  },
)

for (const [fields, damagedBytes, padding] of [
  ['length', [9], 61],
  ['offset count', [25], 61],
  ['length and checksum', [9, 18], 0],
] as const)
  t.test(`batches inside a record are not taken for the log's after damage to its ${fields}`, async (t) => {
    const leader = await leaderWith(1)
    const builder = new BatchBuilder({ codec: 'none' })
    builder.append({
      key: null,
      value: Buffer.concat([batchAt(2, 1), batchAt(3, 1), Buffer.alloc(padding)]),
      timestamp: 1,
    })
    const outer = builder.build()
    batch.stamp(outer, 0, { baseOffset: 1, leaderEpoch: 1 })
    leader.append(outer)
    for (let n = 0; n < 5; n++) append(leader, { timestamp: 7 })
    const copy = await copyOf(leader)
    for (const at of damagedBytes.toReversed()) flip(copy, 1, at)
    await patch(copy.log)
    t.strictSame(copy.log.damage, [range(1)])
    t.strictSame(await readAll(copy.log, 2), await readAll(leader, 2))
  })

t.test(
  'each peer supplies its part of a hole, and a batch that none has stays known across restarts',
  async (t) => {
    const leader = await leaderWith(30)
    const [a, b, c] = [await copyOf(leader), await copyOf(leader), await copyOf(leader)]
    for (const offset of [3, 4, 5, 6, 7]) flip(a, offset)
    for (const offset of [3, 5]) flip(b, offset)
    for (const offset of [4, 5, 7]) flip(c, offset)
    for (const { log } of [b, c]) await patch(log)
    await patch(a.log, b.log, c.log)
    t.strictSame(a.log.damage, [range(5)])
    await restart(a, 'close')
    t.match(await a.log.repair.patch([], 30), { isUnavailable: true })
    t.strictSame(a.log.damage, [range(5)])
    await patch(a.log, leader)
    t.strictSame([await readAll(a.log), a.log.needsRepair], [await readAll(leader), false])
    t.notOk(a.bench.mount.list(directory).includes('damaged-segments'))
  },
)

const headerDamages: Record<string, (header: Buffer) => void> = {
  zeros: (header) => header.fill(0),
  'zeros up to the epoch': (header) => header.fill(0, 0, 14),
  'zeros up to the timestamps': (header) => header.fill(0, 0, 41),
  garbage: (header) => header.fill(0xa5),
  'a high bit of the offset': (header) => header.writeUInt8(1, 2),
  'a low bit of the offset': (header) => header.writeUInt8(header.readUInt8(7) ^ 1, 7),
}

/** Damages the headers of the batches at these offsets. */
function damageHeaders(copy: Copy, damages: Record<number, ((header: Buffer) => void) | undefined>): void {
  for (const [offset, damage] of Object.entries(damages).toReversed()) {
    const { path, position } = placeOf(copy, Number(offset))
    copy.bench.disk.damage(path, (bytes) => {
      damage?.(bytes.subarray(position, position + batch.batchHeaderSize))
      return bytes
    })
  }
}

t.test('a lone intact batch between two damaged headers is found', async (t) => {
  const leader = await leaderWith(12)
  for (const [name, damage] of Object.entries(headerDamages)) {
    const copy = await copyOf(leader, oneSegment)
    damageHeaders(copy, { 5: headerDamages.zeros, 7: damage, 9: damage })
    await patch(copy.log)
    t.strictSame(copy.log.damage, [range(5), range(7), range(9)], name)
    await restart(copy, 'kill')
    t.strictSame(copy.log.damage, [range(5), range(7), range(9)], `${name}, at a start`)
  }
})

t.test(
  'lone batches confirm each other across wrong offsets, and the last one cannot move the end',
  async (t) => {
    const copy = await copyOf(await leaderWith(12), oneSegment)
    const { zeros, 'a high bit of the offset': highBit } = headerDamages
    damageHeaders(copy, { 6: zeros, 8: highBit, 9: headerDamages['a low bit of the offset'], 11: highBit })
    await restart(copy, 'kill')
    t.equal(copy.log.end, 12)
    t.strictSame(copy.log.damage, [range(6), range(8, 10), range(11)])
  },
)

t.test('a lone last batch tells where a log ends only if the recovery point confirms it', async (t) => {
  const leader = await leaderWith(12)
  const { zeros, 'a high bit of the offset': highBit } = headerDamages
  const [right, wrong] = [await copyOf(leader, oneSegment), await copyOf(leader, oneSegment)]
  damageHeaders(right, { 10: zeros })
  await restart(right, 'kill')
  t.strictSame(right.log.damage, [range(10)])
  damageHeaders(wrong, { 10: zeros, 11: highBit })
  await t.rejects(restart(wrong, 'kill'), /Damage below the durable end/)
})

t.test('two offsets with the same flipped bit do not outvote the intact batches between them', async (t) => {
  const copy = await copyOf(await leaderWith(12), oneSegment)
  const { zeros, 'a high bit of the offset': highBit } = headerDamages
  damageHeaders(copy, { 4: zeros, 5: highBit, 8: highBit })
  await restart(copy, 'kill')
  t.strictSame(copy.log.damage, [range(4, 6), range(8)])
})

t.test('a damaged count of offsets does not lead past intact batches to a wrong offset', async (t) => {
  const copy = await copyOf(await leaderWith(12), oneSegment)
  flip(copy, 11, 4, 4)
  flip(copy, 7, 23, 4)
  await restart(copy, 'kill')
  t.equal(copy.log.end, 12)
  t.strictSame(copy.log.damage, [range(7), range(11)])
})

t.test('the record counts lead to a last batch after a damaged count and a damaged offset', async (t) => {
  const copy = await copyOf(await leaderWith(12), oneSegment)
  flip(copy, 10, 5, 4)
  flip(copy, 9, 25, 4)
  await restart(copy, 'kill')
  t.strictSame([copy.log.end, copy.log.damage], [12, [range(9, 11)]])
})

t.test('two neighbors with the same flipped bit do not move the end of the log', async (t) => {
  const copy = await copyOf(await leaderWith(12), oneSegment)
  const { zeros, 'a high bit of the offset': highBit } = headerDamages
  damageHeaders(copy, { 6: zeros, 7: highBit, 8: highBit })
  await restart(copy, 'kill')
  t.strictSame([copy.log.end, copy.log.damage], [12, [range(6, 9)]])
})

t.test('a hole never ends beyond its segment, even if two damaged headers agree', async (t) => {
  const copy = await copyOf(await leaderWith(12), oneSegment)
  flip(copy, 6, 4, 3)
  flip(copy, 5, 23, 3)
  await patch(copy.log)
  t.strictSame(copy.log.damage, [range(5, 7)])
})

t.test('a kept copy supplies the batches between a blank header and a torn write', async (t) => {
  const copy = await copyOf(await leaderWith(30))
  const { endOffset } = copy.log.segmentSummaries[0]!
  await copy.log.close()
  copy.bench.disk.damage(segmentPath(0), (bytes) =>
    Buffer.concat([bytes.fill(0, 0, batch.batchHeaderSize), Buffer.alloc(100, 0xa5)]),
  )
  const request = { ...range(2, endOffset), bytesMax: 1 << 20 }
  const { batches } = await readKeptPatch(copy.bench.mount, directory, request)
  t.equal(batches.length, (endOffset - 2) * batch.batchSize(batchAt(2, 1), 0))
})

t.test('the header of a damaged batch confirms the offset of a lone one before a torn write', async (t) => {
  for (const isShifted of [false, true]) {
    const copy = await copyOf(await leaderWith(30))
    const { endOffset } = copy.log.segmentSummaries[0]!
    const { position } = placeOf(copy, endOffset - 1)
    if (isShifted) flip(copy, endOffset - 2, 7, 0)
    flip(copy, endOffset - 2)
    const damagedFrom = placeOf(copy, endOffset - 3).position
    await copy.log.close()
    copy.bench.disk.damage(segmentPath(0), (bytes) =>
      Buffer.concat([bytes.fill(0, 0, damagedFrom + batch.batchHeaderSize), Buffer.alloc(100, 0xa5)]),
    )
    const request = { ...range(endOffset - 1), bytesMax: 1 << 20 }
    const { batches } = await readKeptPatch(copy.bench.mount, directory, request)
    const intact = copy.bench.disk.bytesOf(segmentPath(0)).subarray(position, -100)
    t.strictSame(batches, isShifted ? Buffer.alloc(0) : intact)
  }
})

t.test('a lone batch whose own offset is damaged stays in the hole', async (t) => {
  const leader = await leaderWith(12)
  const { zeros, 'a low bit of the offset': lowBit } = headerDamages
  const checksum = (header: Buffer) => header.fill(0, 17, 21)
  for (const [before, after] of [
    [zeros, checksum],
    [checksum, zeros],
  ]) {
    const copy = await copyOf(leader, oneSegment)
    damageHeaders(copy, { 5: before, 6: before, 7: lowBit, 8: after })
    await patch(copy.log)
    t.strictSame(copy.log.damage, [range(5, 9)])
  }
})

t.test('a patched copy keeps the bytes of a hole until all of it is patched', async (t) => {
  const leader = await leaderWith(12)
  const [copy, peer] = [await copyOf(leader, oneSegment), await copyOf(leader)]
  for (const offset of [3, 4, 5, 6, 7]) flip(copy, offset)
  for (const offset of [4, 6]) flip(peer, offset)
  await patch(peer.log)
  const file = () => copy.bench.disk.bytesOf(segmentPath(0))
  const { position, size } = placeOf(copy, 6)
  const damaged = Buffer.from(file().subarray(position, position + size))
  await patch(copy.log, peer.log)
  flip(peer, 4)
  await patch(peer.log)
  await restart(copy, 'kill')
  await patch(copy.log, peer.log)
  t.strictSame([copy.log.damage, file().includes(damaged)], [[range(6)], true])
  await patch(copy.log, leader)
  t.strictSame([await readAll(copy.log), file().includes(damaged)], [await readAll(leader), false])
})

t.test('a batch of another epoch is no patch, and a truncation removes the hole', async (t) => {
  const leader = await leaderWith(3)
  const copy = await copyOf(leader)
  append(copy.log)
  startEpoch(leader)
  append(leader)
  await Promise.all([flush(leader), flush(copy.log)])
  flip(copy, 3, 16)
  t.match(await patch(copy.log, leader), { bytes: 0, isUnavailable: true })
  copy.log.truncate(copy.log.positionOf(3))
  await replicate(leader, copy.log)
  t.strictSame([copy.log.damage, await readAll(copy.log)], [[], await readAll(leader)])
})

t.test('damage in deleted records needs no peer, but space for a copy of the segment', async (t) => {
  const leader = await leaderWith(30)
  const copy = await copyOf(leader)
  await copy.log.advanceLogStart(6)
  flip(copy, 2)
  copy.bench.disk.fill(100)
  t.type((await patch(copy.log)).obstacle, OutOfResources)
  copy.bench.disk.fill(null)
  await patch(copy.log)
  t.strictSame([await findingsOf(copy), await readAll(copy.log)], [[], await readAll(leader, 6)])
})

t.test(
  'a log that opens without some producer states stores none, until it is patched and opened again',
  async (t) => {
    const leader = await leaderWith(10)
    const copy = await copyOf(leader, { settings: { recoveryPointBytes: Infinity } })
    flip(copy, 4, 10)
    await restart(copy, 'kill')
    for (let n = 0; n < 40; n++) append(leader)
    await flush(leader)
    await replicate(leader, copy.log)
    await restart(copy, 'close')
    t.match(copy.log, whole({ end: 50, lacksProducerStates: true, damage: [range(4)] }))
    t.notOk(copy.log.repair.canRebuildProducerStates)
    await patch(copy.log, leader)
    t.ok(copy.log.repair.canRebuildProducerStates)
    await restart(copy, 'close')
    t.strictSame(copy.log.producers.list(), leader.producers.list())
  },
)

t.test('damage in the last batch is not a torn tail, and lookups by time find the patch', async (t) => {
  const leader = await leaderWith(10)
  for (const how of ['kill', 'close'] as const) {
    const copy = await copyOf(leader, oneSegment)
    flip(copy, 9)
    await restart(copy, how)
    t.match(copy.log, whole({ end: 10, damage: [range(9)] }), how)
    await patch(copy.log, leader)
    t.match(await copy.log.offsetForTime(1009, 10), { offset: 9 })
  }
})

t.test(
  'above a recovery point that a power loss has set back, only an unwritten sector is a torn tail',
  async (t) => {
    for (const [offset, isTorn, end, flippedByte] of [
      [5, false, 10],
      [9, false, 10],
      [9, false, 10, 7],
      [5, true, 5],
      [9, true, 9],
    ] as const) {
      const leader = await leaderWith(2)
      const copy = await copyOf(leader, oneSegment)
      const { disk } = copy.bench
      const barrier = Buffer.from(disk.bytesOf(`${directory}/barrier`))
      for (let n = 0; n < 8; n++) append(leader, { size: 1100 })
      await flush(leader)
      await replicate(leader, copy.log)
      disk.damage(`${directory}/barrier`, () => barrier)
      const { path, position } = placeOf(copy, offset)
      const sector = Math.ceil(position / 512) * 512
      if (isTorn) disk.damage(path, (bytes) => bytes.fill(0, sector, sector + 512))
      else flip(copy, offset, flippedByte)
      await restart(copy, 'kill')
      t.strictSame([copy.log.end, copy.log.damage], [end, isTorn ? [] : [range(offset)]])
    }
  },
)

t.test(
  'a torn write after a damaged last batch is truncated, and the damaged one stays a hole',
  async (t) => {
    const copy = await copyOf(await leaderWith(10), oneSegment)
    const { path, position, size } = placeOf(copy, 9)
    flip(copy, 9)
    const torn = batchAt(10, 1).subarray(0, 65)
    copy.bench.disk.damage(path, (bytes) => Buffer.concat([bytes.subarray(0, position + size), torn]))
    await restart(copy, 'kill')
    t.strictSame([copy.log.end, copy.log.damage], [10, [range(9)]])
  },
)

t.test('a log whose damage hides where it ended does not open', async (t) => {
  const copy = await copyOf(await leaderWith(10), oneSegment)
  const { path, position } = placeOf(copy, 8)
  copy.bench.disk.damage(path, (bytes) => bytes.fill(0, position + 70))
  await t.rejects(restart(copy, 'kill'), { message: /Damage below the durable end/ })
})

t.test('a power loss at any step of a patch loses no other record', async (t) => {
  const leader = await leaderWith(30)
  const partial = await copyOf(leader)
  flip(partial, 9)
  await patch(partial.log)
  let step = 0
  for (let isDone = false; !isDone; step++) {
    let left = Infinity
    let onPowerOff = () => {}
    const poweredOff = new Promise<void>((resolve) => {
      onPowerOff = resolve
    })
    const onOperation = ({ kind }: DiskOperation) => {
      if (kind === 'read' || left-- !== 0) return undefined
      onPowerOff()
      return 'powerOff' as const
    }
    const copy = await copyOf(leader, { seed: step, onOperation })
    copy.bench.disk.syncAll()
    // The first hole is patched in place, and the second in a copy, because the peer has only a part of it.
    for (const offset of [2, 8, 9, 10]) flip(copy, offset)
    left = step
    await Promise.race([patch(copy.log, partial.log), poweredOff])
    isDone = left >= 0
    left = Infinity
    await restart(copy, 'losePower')
    await patch(copy.log, partial.log)
    t.strictSame(copy.log.damage, [range(9)], `step ${step}`)
    await patch(copy.log, leader)
    t.strictSame(await readAll(copy.log), await readAll(leader))
  }
  t.ok(step > 15)
})

t.test('a log opens if the lengths of its damaged last batches lead to the recovery point', async (t) => {
  const copy = await copyOf(await leaderWith(5), oneSegment)
  for (const offset of [4, 3]) flip(copy, offset)
  await restart(copy, 'kill')
  t.strictSame(copy.log.damage, [range(3, 5)])
})

t.test('a batch with a damaged offset stays damaged after a partial patch has moved it', async (t) => {
  const log = await new Bench().open()
  startEpoch(log)
  for (let n = 0; n < 5; n++) append(log, { count: 4, size: 5 })
  const [own, peer] = [await copyOf(log), await copyOf(log)]
  flip(own, 8)
  flip(own, 4, 5)
  // The batch at offset 0 now claims offset 2.
  flip(own, 0, 7, 1)
  for (const offset of [4, 0]) flip(peer, offset)
  await patch(peer.log)
  await patch(own.log, peer.log)
  await patch(own.log)
  t.match(own.log.damage, whole([{ offset: 0, endOffset: 8 }]))
  await patch(own.log, log)
  t.strictSame(await readAll(own.log), await readAll(log))
})

t.test('batches that are intact again are not left in the hole of a patched copy', async (t) => {
  const log = await new Bench().open()
  startEpoch(log)
  for (let n = 0; n < 5; n++) append(log)
  const [own, peer] = [await copyOf(log), await copyOf(log)]
  for (const offset of [3, 2, 1]) flip(own, offset)
  await patch(own.log)
  // A patch has restored two of the three batches, and the peer has lost one of them since.
  for (const offset of [2, 1]) flip(own, offset)
  flip(peer, 2)
  await patch(peer.log)
  for (let round = 0; round < 3; round++) await own.log.repair.patch([sourceOf(peer.log)], own.log.end)
  t.strictSame(own.log.damage, [])
  t.strictSame(await readAll(own.log), await readAll(log))
})
