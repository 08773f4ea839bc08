/** A stored clean offset must not hide batches that only the write-ahead log has durably. */
import t from 'tap'
import { restoreTail } from '../../../src/log/recovery/wal-restore.ts'
import { WalFiles } from '../../../src/log/wal/wal-files.ts'
import { stamp } from '../../../src/records/batch.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import { compactionOptions } from '../compaction/keyed-log.ts'
import { append } from '../fixture.ts'
import { Store } from './fixture.ts'

/** Five acknowledged records with distinct keys in a closed segment, of which only the first is synced. */
async function closedSegment(seed: number, allowsHoles: boolean): Promise<Store> {
  const store = new Store({ partitions: 1, seed, recoveryPointBytes: 64 << 20 })
  store.openOptions = { allowsHoles }
  await store.start()
  const { first } = store
  first.epoch()
  for (let key = 0; key < 5; key++) {
    first.append({ count: 1, key: Buffer.from(`k${key}`) })
    await first.commit()
  }
  first.log.maybeRoll(Infinity)
  return store
}

for (const allowsHoles of [false, true]) {
  t.test(
    `a power loss after an early deletion and a compaction loses nothing; peers: ${allowsHoles}`,
    async (t) => {
      const problems: string[] = []
      for (let seed = 0; seed < 20; seed++) {
        const store = await closedSegment(seed, allowsHoles)
        await store.first.advanceLogStart(2)
        await store.first.log.compact({ ...compactionOptions, boundOffset: 5 })
        for (const problem of await store.problemsAfterPowerLoss()) problems.push(`seed ${seed}: ${problem}`)
      }
      t.same(problems, [])
    },
  )
}

t.test('a directory that is set aside after a compaction and a power loss has every record', async (t) => {
  const problems: string[] = []
  for (let seed = 0; seed < 20; seed++) {
    const { first, bench } = await closedSegment(seed, true)
    await first.log.compact({ ...compactionOptions, boundOffset: 5 })
    bench.losePower()
    const { mount: disk, files, clock } = bench
    const { directory } = first
    const walFiles = await WalFiles.open({ disk, files, dataDir: '/data' })
    await restoreTail({ disk, files, clock, walFiles, directory, onEvent: () => {} })
    const bytes = Buffer.concat(
      disk.list(directory).map((name) => bench.disk.bytesOf(`${directory}/${name}`)),
    )
    if (![0, 1, 2, 3, 4].every((offset) => bytes.includes(`v${offset}...`))) problems.push(`seed ${seed}`)
  }
  t.same(problems, [])
})

async function endAfterReleasedTombstone(seed: number): Promise<number> {
  const store = new Store({ partitions: 1, seed })
  await store.start()
  const { first, bench } = store
  const { log } = first
  first.epoch()
  const builder = new BatchBuilder({ codec: 'none' })
  builder.append({ key: Buffer.from('gone'), value: null, timestamp: 1 })
  const tombstone = builder.build()
  stamp(tombstone, 0, { baseOffset: 0, leaderEpoch: log.lastEpoch })
  log.append(tombstone)
  const options = { ...compactionOptions, deleteRetentionMs: 1, removalOffset: 0 }
  for (let round = 0; round < 2; round++) {
    append(log, { key: Buffer.from(`k${round}`) })
    await first.commit()
    log.maybeRoll(Infinity)
    await log.compact({ ...options, boundOffset: log.end })
    await bench.clock.advance(10)
  }
  if (log.compactionBacklog({ boundOffset: log.end, minLagMs: 0 }).heldOffset !== 0)
    throw new Error('not held')
  for (let key = 0; key < 5; key++) {
    append(log, { key: Buffer.from(`n${key}`) })
    await first.commit()
  }
  await log.advanceLogStart(6)
  await log.compact({ ...options, boundOffset: log.end, removalOffset: 3 })
  bench.losePower()
  await store.start()
  return first.log.end
}

t.test('a round that only removes tombstones after an early deletion loses nothing', async (t) => {
  const seeds: number[] = []
  for (let seed = 0; seed < 20; seed++) if ((await endAfterReleasedTombstone(seed)) !== 8) seeds.push(seed)
  t.same(seeds, [])
})
