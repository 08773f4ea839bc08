/** A log of small transactions levels off, although each marker outlives two rounds. */
import t from 'tap'
import { isCompactionDue } from '../../../src/broker/partitions/log-cleaner.ts'
import { topicSettings } from '../../../src/config/topic-settings.ts'
import { settingsOf } from '../../support/settings.ts'
import { Bench } from '../fixture.ts'
import { KeyedLog } from './keyed-log.ts'

const segments = 60

/** Writes segments of five transactions, with a restart after each, and compacts whenever that is due. */
async function run(configs: Record<string, string>): Promise<{ sizes: number[]; rounds: number }> {
  const settings = topicSettings(settingsOf({}), new Map(Object.entries(configs)))
  const bench = new Bench({ settings: { segmentBytesMax: 1 << 20, segmentMs: 1000 } })
  const keyed = await KeyedLog.open(bench)
  const sizes: number[] = []
  let rounds = 0
  for (let sequence = 0; sizes.length < segments;) {
    for (let count = 0; count < 5; count++) {
      const transaction = { isAborted: false }
      keyed.append([['key', 'x']], { producerId: 1, producerEpoch: 0, baseSequence: sequence++ }, transaction)
      keyed.endTransaction(transaction, 1, 0)
    }
    await keyed.roll()
    await keyed.log.close()
    keyed.log = await bench.open()
    sizes.push(keyed.log.sizeBytes)
    const backlog = keyed.log.compactionBacklog({ boundOffset: Infinity, minLagMs: 0 })
    if (!isCompactionDue(backlog, settings, bench.clock.now())) continue
    await keyed.compact({ deleteRetentionMs: settings.deleteRetentionMs })
    rounds++
  }
  await keyed.log.close()
  return { sizes, rounds }
}

for (const ratio of ['0.5', '0.8']) {
  t.test(`with min.cleanable.dirty.ratio=${ratio}, the log stops growing`, async (t) => {
    const { sizes } = await run({ 'delete.retention.ms': '100', 'min.cleanable.dirty.ratio': ratio })
    const [early, late] = [sizes.slice(0, segments / 2), sizes.slice(segments / 2)]
    t.ok(Math.max(...late) <= 1.1 * Math.max(...early), `sizes: ${sizes}`)
  })
}

t.test('markers that cannot have expired cause no extra rounds', async (t) => {
  const { rounds } = await run({ 'delete.retention.ms': '86400000' })
  t.ok(rounds <= Math.log2(segments) + 1, `${rounds} rounds`)
})
