/** A repair on a disk that fails reads makes nothing worse. */
import t from 'tap'
import { readPatch } from '../../../src/log/damage/patch-reader.ts'
import type { DiskOperation } from '../../../src/testkit/world/sim-disk.ts'
import { append, Bench, readAll, segmentPath, startEpoch } from '../fixture.ts'
import { copyOf, flip, patch } from './replicas.ts'

async function replicas() {
  const leader = await new Bench().open()
  startEpoch(leader)
  for (let n = 0; n < 10; n++) append(leader)
  const disk = { fails: (_: DiskOperation): boolean => false }
  const copy = await copyOf(leader, {
    settings: { segmentBytesMax: 1 << 20, recoveryPointBytes: Infinity },
    onOperation: (operation) => (disk.fails(operation) ? { code: 'EIO' } : undefined),
  })
  return { leader, copy, disk }
}

const readsSegment = ({ kind, path }: DiskOperation) => kind === 'read' && path === segmentPath(0)

t.test('a segment with deleted records survives a time in which it cannot be read', async (t) => {
  const { leader, copy, disk } = await replicas()
  await copy.log.advanceLogStart(2)
  disk.fails = readsSegment
  await patch(copy.log)
  disk.fails = () => false
  await patch(copy.log)
  t.strictSame(await readAll(copy.log), await readAll(leader, 2))
})

t.test('a hole shrinks when its first batches can be read again', async (t) => {
  const { copy, disk } = await replicas()
  flip(copy, 5)
  disk.fails = readsSegment
  await patch(copy.log)
  disk.fails = () => false
  for (let round = 0; round < 2; round++) await copy.log.repair.patch([], 10)
  t.strictSame(copy.log.damage, [{ offset: 5, endOffset: 6 }])
})

t.test('a batch that cannot be read for a time survives a patch of its neighbors', async (t) => {
  const { leader, copy, disk } = await replicas()
  const peer = await copyOf(leader)
  flip(peer, 5)
  await patch(peer.log)
  disk.fails = readsSegment
  t.match(await patch(copy.log, peer.log), { bytes: 0, isUnavailable: true })
  disk.fails = () => false
  await patch(copy.log)
  t.strictSame(await readAll(copy.log), await readAll(leader))
})

t.test('a copy that cannot be read is no repair', async (t) => {
  const { leader, copy, disk } = await replicas()
  disk.fails = ({ kind }) => kind === 'read'
  t.match(await patch(copy.log, leader), { bytes: 0, obstacle: { source: 'disk' } })
})

t.test('a replica that cannot campaign copies its segment without waiting for a leader', async (t) => {
  const { leader, copy, disk } = await replicas()
  flip(copy, 5)
  copy.bench.kill()
  const log = await copy.bench.open()
  disk.fails = ({ kind, path }) => {
    if (kind === 'remove' && path === segmentPath(0))
      t.throws(() => log.truncate(log.positionOf(8)), /being replaced/)
    return kind === 'write' && path === segmentPath(0)
  }
  await log.repair.patch([(request) => readPatch(leader, request)], 0)
  t.strictSame(await readAll(log), await readAll(leader))
})
