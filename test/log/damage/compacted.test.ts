/** Patches between replicas that have compacted differently bring back no deleted key and no aborted record. */
import t from 'tap'
import { DiskHung } from '../../../src/base/errors.ts'
import { writeCleanerOffset } from '../../../src/log/compaction/cleaner-offset.ts'
import { readKeptPatch } from '../../../src/log/damage/kept-patch.ts'
import { readPatch } from '../../../src/log/damage/patch-reader.ts'
import type { PatchSource } from '../../../src/log/log.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { committedRecordsOf, compactionOptions, KeyedLog, tableOf } from '../compaction/keyed-log.ts'
import { Bench, flush, readAll, segmentPath } from '../fixture.ts'
import { type Copy, copyOf, flip, patch, replicate } from './replicas.ts'

const seeds = Number(process.env.LOGRAFT_SEEDS ?? 6)
const tableIn = async ({ log }: Copy) => tableOf(await committedRecordsOf(log, 0))

async function compact({ bench, log }: Copy, removalOffset: number): Promise<void> {
  await bench.clock.advance(compactionOptions.deleteRetentionMs + 1)
  log.maybeRoll(Infinity)
  await flush(log)
  await log.compact({
    ...compactionOptions,
    boundOffset: log.producers.lastStableOffset(log.end),
    removalOffset,
  })
}

/** Runs enough rounds to remove every tombstone and marker that is in the log now. */
async function compactFully(origin: KeyedLog, copy: Copy): Promise<void> {
  for (let round = 0; round < 4; round++) {
    origin.append([['filler', 'x']])
    await flush(origin.log)
    await replicate(origin.log, copy.log)
    await compact(copy, copy.log.cleanOffset)
  }
}

function transact(origin: KeyedLog, producerEpoch: number, key: string, isAborted: boolean): void {
  origin.append(
    [[key, `${origin.log.end}`]],
    { producerId: 7, producerEpoch, baseSequence: 0 },
    { isAborted },
  )
  origin.endTransaction({ isAborted }, 7, producerEpoch + 1)
}

async function withDeletedKey(): Promise<KeyedLog> {
  const origin = await KeyedLog.open(new Bench())
  for (const record of [
    ['gone', '1'],
    ['kept', '1'],
    ['gone', null],
  ] as const)
    origin.append([record])
  return origin
}

t.test('an old value from a peer that has compacted less does not outlive its tombstone', async (t) => {
  const origin = await withDeletedKey()
  const copy = await copyOf(origin.log)
  await compact(copy, 0)
  flip(copy, 0)
  await patch(copy.log, origin.log)
  copy.bench.losePower()
  copy.log = await copy.bench.open()
  await compactFully(origin, copy)
  t.strictSame(await tableIn(copy), { filler: 'x', kept: '1' })
})

t.test(
  'a restored replica and one that has removed a tombstone exchange only unchanged batches',
  async (t) => {
    const origin = await withDeletedKey()
    const [restored, current] = [await copyOf(origin.log), await copyOf(origin.log)]
    await compactFully(origin, current)
    flip(current, 1)
    t.match(await patch(current.log, restored.log), { isUnavailable: false })
    flip(current, 0)
    flip(restored, 2)
    t.match(await patch(current.log, restored.log), { bytes: 0, isUnavailable: true })
    t.match(await patch(restored.log, current.log), { bytes: 0, isUnavailable: true })
  },
)

/** Patches `copy` from the files of `kept`, which is closed for that. */
async function patchFromFiles({ log }: Copy, kept: Copy, ...others: PatchSource[]) {
  await kept.log.close()
  await patch(log)
  return await log.repair.patch(
    [(request) => readKeptPatch(kept.bench.mount, kept.log.directory, request), ...others],
    log.end,
  )
}

t.test('a replica that was set aside supplies a log that has compacted more or less', async (t) => {
  for (const compacted of ['kept', 'damaged', 'source of the damaged'] as const) {
    const origin = await withDeletedKey()
    transact(origin, 0, 'aborted', true)
    transact(origin, 1, 'committed', false)
    const [kept, source] = [await copyOf(origin.log), await copyOf(origin.log)]
    await compact(compacted === 'kept' ? kept : source, 0)
    const damaged = compacted === 'source of the damaged' ? await copyOf(source.log) : source
    damaged.log.appendControlEntry({ kind: 'epochStart', leaderId: 2 }, 100)
    for (const offset of [5, 3, 1, 0]) flip(damaged, offset)
    t.match(await patchFromFiles(damaged, kept), { isUnavailable: false }, compacted)
    t.strictSame(await tableIn(damaged), { kept: '1', committed: '5' }, compacted)
  }
})

t.test('a replica that was set aside shows its history by its control log or by its batches', async (t) => {
  for (const lost of ['last compacted batch', 'control log']) {
    const origin = await withDeletedKey()
    const [kept, damaged] = [await copyOf(origin.log), await copyOf(origin.log)]
    await compact(kept, 0)
    if (lost === 'control log') kept.bench.mount.remove(`${kept.log.directory}/journal`)
    else flip(kept, 2)
    flip(damaged, 0)
    t.match(await patchFromFiles(damaged, kept), { isUnavailable: false }, lost)
    t.strictSame(await tableIn(damaged), { kept: '1' }, lost)
  }
})

t.test(
  'a replica that was set aside supplies compacted batches after a patch has reset its clean offset',
  async (t) => {
    const origin = await withDeletedKey()
    const [kept, damaged] = [await copyOf(origin.log), await copyOf(origin.log)]
    await compact(kept, 0)
    await kept.log.close()
    writeCleanerOffset({ disk: kept.bench.mount, files: kept.bench.files, directory: kept.log.directory }, 0)
    flip(damaged, 0)
    t.match(await patchFromFiles(damaged, kept), { isUnavailable: false })
    t.strictSame(await tableIn(damaged), { kept: '1' })
  },
)

t.test('a replica that was set aside does not take a later marker for a damaged one', async (t) => {
  const origin = await withDeletedKey()
  transact(origin, 0, 'aborted', true)
  transact(origin, 1, 'committed', false)
  const [kept, damaged] = [await copyOf(origin.log), await copyOf(origin.log)]
  await compact(damaged, 0)
  flip(damaged, 3)
  flip(kept, 4)
  t.match(await patchFromFiles(damaged, kept), { bytes: 0, isUnavailable: true })
})

t.test('the last copy of a transactional batch is decided by a marker in another replica', async (t) => {
  for (const isAborted of [true, false]) {
    const origin = await withDeletedKey()
    origin.append(
      [
        ['first', 'old'],
        ['first', 'new'],
      ],
      { producerId: 7, producerEpoch: 0, baseSequence: 0 },
      { isAborted },
    )
    origin.endTransaction({ isAborted }, 7, 1)
    transact(origin, 1, 'second', !isAborted)
    const [kept, compacted] = [await copyOf(origin.log), await copyOf(origin.log)]
    await compact(compacted, 0)
    const damaged = await copyOf(compacted.log)
    flip(damaged, 3)
    flip(kept, 5)
    const own: PatchSource = (request) => readPatch(damaged.log, request)
    t.match(await patchFromFiles(damaged, kept, own), { isUnavailable: false })
    t.strictSame(await tableIn(damaged), await tableIn(origin))
  }
})

t.test('a value that a lost history has superseded is not given up', async (t) => {
  const lost = await KeyedLog.open(new Bench())
  lost.append([['a', '1']])
  const restored = await copyOf(lost.log)
  restored.log.appendControlEntry({ kind: 'epochStart', leaderId: 2 }, 100)
  lost.append([['a', '2']])
  await flush(lost.log)
  await compact(lost, 0)
  flip(restored, 0)
  t.match(await patch(restored.log, lost.log), { bytes: 0, isUnavailable: true })
  t.match(await patchFromFiles(restored, lost), { bytes: 0, isUnavailable: true })
})

t.test('aborted records stay hidden in a replica that has never seen their transaction', async (t) => {
  const origin = await KeyedLog.open(new Bench())
  transact(origin, 0, 'aborted', true)
  transact(origin, 1, 'committed', false)
  const compacted = await copyOf(origin.log)
  await compact(compacted, 0)
  const added = await copyOf(compacted.log)
  flip(added, 0)
  await patch(added.log, origin.log)
  t.strictSame(await tableIn(added), { committed: '2' })
})

t.test('a disk that hangs during a patch costs no aborted record', async (t) => {
  const origin = await KeyedLog.open(new Bench())
  transact(origin, 0, 'aborted', true)
  transact(origin, 1, 'committed', false)
  const [copy, peer] = [await copyOf(origin.log), await copyOf(origin.log)]
  for (const offset of [0, 1, 2]) flip(copy, offset)
  flip(peer, 2)
  await patch(peer.log)
  const hang = t.capture(copy.log, 'abortedTransactions', () => Promise.reject(new DiskHung('read')))
  await patch(copy.log, peer.log).catch(() => {})
  t.ok(hang.calls.length > 0)
  hang.restore()
  await patch(copy.log, origin.log)
  t.strictSame(await readAll(copy.log), await readAll(origin.log))
})

t.test('compaction rewrites no batch whose epoch is damaged', async (t) => {
  const copy = await copyOf((await withDeletedKey()).log)
  flip(copy, 2, 15, 4)
  await t.rejects(compact(copy, 0), /epoch/)
})

t.test('an abort marker that the peer has removed hides no later transaction', async (t) => {
  const origin = await KeyedLog.open(new Bench())
  transact(origin, 0, 'aborted', true)
  transact(origin, 1, 'first', false)
  const [behind, ahead] = [await copyOf(origin.log), await copyOf(origin.log)]
  await compactFully(origin, ahead)
  await replicate(origin.log, behind.log)
  await compact(behind, 0)
  transact(origin, 2, 'second', false)
  await flush(origin.log)
  await replicate(origin.log, behind.log)
  flip(behind, 1)
  await patch(behind.log, ahead.log)
  t.strictSame(await tableIn(behind), await tableIn(origin))
})

t.test('replicas that compact, crash and patch each other at random hold the same table', async (t) => {
  for (let seed = 0; seed < seeds; seed++) {
    const random = new SeededRandom(seed)
    const origin = await KeyedLog.open(new Bench())
    const copies: Copy[] = []
    for (const segmentBytesMax of [400, 900, 3000])
      copies.push(await copyOf(origin.log, { seed, settings: { segmentBytesMax } }))
    for (let step = 0; step < 40; step++) {
      const key = () => `k${random.below(12)}`
      if (random.chance(0.5)) transact(origin, step, key(), random.chance(0.5))
      origin.append([
        [key(), `${step}`],
        [key(), null],
      ])
      await flush(origin.log)
      for (const { log } of copies) await replicate(origin.log, log)
      await compact(copies[random.below(3)]!, Math.min(...copies.map(({ log }) => log.cleanOffset)))
      const at = random.below(3)
      const [victim, peer] = [copies[at]!, copies[(at + 1 + random.below(2)) % 3]!]
      flip(victim, random.below(victim.log.end), random.below(61), random.below(8))
      await patch(victim.log, peer.log)
      if (random.chance(0.2)) {
        victim.bench.kill()
        victim.log = await victim.bench.open()
      }
      t.strictSame(await tableIn(victim), await tableIn(origin), `seed ${seed}, step ${step}`)
    }
  }
})

t.test('a power loss does not make a replica look as if it had missed a removal', async (t) => {
  for (let seed = 0; seed < 4; seed++) {
    const origin = await withDeletedKey()
    const [copy, peer] = [await copyOf(origin.log, { seed }), await copyOf(origin.log)]
    await compactFully(origin, peer)
    await replicate(origin.log, copy.log)
    await compact(copy, 0)
    copy.bench.losePower()
    copy.log = await copy.bench.open()
    flip(copy, 2)
    t.match(await patch(copy.log, peer.log), { isUnavailable: false }, `seed ${seed}`)
  }
})

t.test('an unchanged batch that cannot be written in place goes into a copy of the segment', async (t) => {
  const origin = await withDeletedKey()
  let isBad = false
  const restored = await copyOf(origin.log, {
    onOperation: ({ kind, path }) =>
      isBad && kind === 'write' && path.endsWith('.log') ? { code: 'EIO' } : undefined,
  })
  const current = await copyOf(origin.log)
  await compactFully(origin, current)
  flip(restored, 1)
  isBad = true
  await patch(restored.log, current.log)
  t.strictSame(restored.log.damage, [])
})

t.test('a transactional batch counts as unchanged only if the damaged bytes show its checksum', async (t) => {
  const origin = await KeyedLog.open(new Bench())
  transact(origin, 0, 'committed', false)
  const [uncompacted, compacted] = [await copyOf(origin.log), await copyOf(origin.log)]
  await compactFully(origin, compacted)
  const keptCopy: PatchSource = async (request) => ({
    ...(await readPatch(origin.log, request)),
    removalOffset: Number.MAX_SAFE_INTEGER,
  })
  for (const copy of [uncompacted, compacted]) {
    flip(copy, 0, 18)
    await patch(copy.log)
    t.match(await copy.log.repair.patch([keptCopy], copy.log.end), { isUnavailable: copy === compacted })
  }
})

t.test(
  'a value is not given up that an interrupted round has removed in favor of a lost history',
  async (t) => {
    const lost = await KeyedLog.open(new Bench())
    lost.append([['a', '1']])
    const restored = await copyOf(lost.log)
    restored.log.appendControlEntry({ kind: 'epochStart', leaderId: 2 }, 100)
    lost.append([['a', '2']])
    await flush(lost.log)
    await compact(lost, 0)
    // A round stores its clean offset only after it has replaced the segments.
    await lost.log.close()
    writeCleanerOffset({ disk: lost.bench.mount, files: lost.bench.files, directory: lost.log.directory }, 1)
    flip(restored, 0)
    lost.log = await lost.bench.open()
    t.match(await patch(restored.log, lost.log), { bytes: 0, isUnavailable: true })
    t.match(await patchFromFiles(restored, lost), { bytes: 0, isUnavailable: true })
  },
)

t.test('a power loss does not lower the removal offset below the tombstones that are gone', async (t) => {
  for (let seed = 1; seed <= 10; seed++) {
    const origin = await withDeletedKey()
    const copy = await copyOf(origin.log, { seed })
    await compactFully(origin, copy)
    const { removalOffset } = copy.log
    copy.bench.losePower()
    t.equal((await copy.bench.open()).removalOffset, removalOffset, `seed ${seed}`)
  }
})

t.test('compaction rebuilds the damaged index of a clean segment', async (t) => {
  const origin = await withDeletedKey()
  const copy = await copyOf(origin.log, { settings: { indexIntervalBytes: 0 } })
  await compact(copy, 0)
  origin.append([['later', '1']])
  await flush(origin.log)
  await replicate(origin.log, copy.log)
  await copy.log.close()
  copy.bench.disk.damage(segmentPath(0).replace(/log$/, 'index'), (bytes) => bytes.fill(7, 0, 4))
  copy.log = await copy.bench.open()
  await compact(copy, 0)
  t.strictSame(await tableIn(copy), { kept: '1', later: '1' })
})
