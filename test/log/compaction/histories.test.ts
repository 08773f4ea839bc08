/**
 * Random histories of a compacted log and of a replica that copies it now and then, compared with a model that has
 * all records in memory.
 */
import t from 'tap'
import type { Log } from '../../../src/log/log.ts'
import { codecs } from '../../../src/records/codecs.ts'
import { appendLogEntries, areBatchesIntact, readLogEntries } from '../../../src/replica/log-entries.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { isLongRun } from '../../support/long-run.ts'
import { testSeed } from '../../support/seed.ts'
import { Bench, flush, openOn, startEpoch, votersControlEntry } from '../fixture.ts'
import {
  committedRecordsOf,
  KeyedLog,
  keyedRecordsOf,
  type NewRecord,
  type Transaction,
  tableOf,
} from './keyed-log.ts'

const timeout = isLongRun ? 1_200_000 : 300_000
t.setTimeout(timeout)

/** COMPACTION_SEEDS sets the number of histories, COMPACTION_SEED the first. */
const count = Number(process.env.COMPACTION_SEEDS ?? (isLongRun ? 1000 : 40))
const first = Number(process.env.COMPACTION_SEED ?? testSeed + 1)

interface Producer {
  readonly producerId: number
  /** The open transaction of a transactional producer. */
  transaction: Transaction | null
  producerEpoch: number
  baseSequence: number
  /** The batches that it may send again. */
  sent: Buffer[]
}

class History {
  readonly #random: SeededRandom
  readonly #bench: Bench
  readonly #producers: Producer[] = [0, 1, 2, 3].map((producerId) => ({
    producerId,
    transaction: null,
    producerEpoch: 0,
    baseSequence: 0,
    sent: [],
  }))
  #keyed!: KeyedLog
  #follower!: Log
  /** Tombstones never go where a replica may miss them: it copies less often than every second. */
  readonly #deleteRetentionMs: number

  constructor(seed: number) {
    this.#random = new SeededRandom(seed)
    this.#deleteRetentionMs = this.#random.chance(0.5) ? 1000 : 1e12
    this.#bench = new Bench({
      seed,
      settings: { segmentMs: 5000, segmentBytesMax: 500 + this.#random.below(2000) },
      openMax: 8,
      threadPoolWriteBytesMin: this.#random.chance(0.5) ? 200 : Infinity,
    })
  }

  async run(): Promise<void> {
    this.#keyed = await KeyedLog.open(this.#bench)
    this.#follower = await this.#openFollower()
    for (let left = 30 + this.#random.below(40); left > 0; left--) await this.#step()
    for (const producer of this.#producers) this.#endTransaction(producer)
    await this.#copy()
    await this.#check('at the end')
    await this.#checkCommitted()
    await this.#checkProducers(this.#follower)
    await this.#restart('close')
    await this.#check('after a restart')
    await this.#checkCommitted()
    await this.#checkProducers(this.#keyed.log)
    await this.#keyed.log.close()
    await this.#follower.close()
  }

  async #step(): Promise<void> {
    const { log } = this.#keyed
    const draw = this.#random.below(100)
    if (draw < 45) this.#append()
    else if (draw < 50) this.#endTransaction(this.#producers[2 + this.#random.below(2)])
    else if (draw < 52) startEpoch(log)
    else if (draw < 54) log.appendControlEntry(votersControlEntry([1, 2, 3]), log.lastEpoch)
    else if (draw < 60) await flush(log)
    else if (draw < 68) await this.#keyed.roll()
    else if (draw < 72) await this.#bench.clock.advance(this.#random.below(2000))
    else if (draw < 84) await this.#compact()
    else if (draw < 88) await this.#compactMeanwhile()
    else if (draw < 91) await this.#advanceLogStart()
    else if (draw < 96) await this.#copy()
    else await this.#restart(this.#random.chance(0.5) ? 'close' : 'kill')
  }

  #append(): void {
    const codec = codecs[this.#random.below(codecs.length)] ?? 'none'
    const records: NewRecord[] = Array.from({ length: 1 + this.#random.below(4) }, () => [
      this.#random.chance(0.05) ? null : `k${this.#random.below(8)}`,
      this.#random.chance(0.2) ? null : `v${this.#random.below(1000)}`.padEnd(this.#random.below(80), '.'),
    ])
    const producer = this.#producers[this.#random.below(2 * this.#producers.length)]
    if (producer === undefined) {
      this.#keyed.append(records, { codec })
      return
    }
    if (producer.producerId >= 2) producer.transaction ??= { isAborted: this.#random.chance(0.5) }
    else if (this.#random.chance(0.05)) {
      producer.producerEpoch++
      producer.baseSequence = 0
      producer.sent = []
    }
    const { producerId, producerEpoch, baseSequence, transaction } = producer
    const options = { codec, producerId, producerEpoch, baseSequence }
    const sent = this.#keyed.append(records, options, transaction)
    producer.sent = [...producer.sent, sent].slice(-5)
    producer.baseSequence += records.length
  }

  /** As of transaction.version 2, the marker has the next epoch. */
  #endTransaction(producer: Producer | undefined): void {
    if (producer === undefined || producer.transaction === null) return
    producer.producerEpoch++
    producer.baseSequence = 0
    producer.sent = []
    this.#keyed.endTransaction(producer.transaction, producer.producerId, producer.producerEpoch)
    producer.transaction = null
  }

  async #compact(): Promise<void> {
    await flush(this.#keyed.log)
    await this.#keyed.compact({
      deleteRetentionMs: this.#deleteRetentionMs,
      keyMapBytesMax: this.#random.chance(0.3) ? 24 * 6 : 1 << 16,
    })
    await this.#check('after compaction')
  }

  /** Appends, reads and closes segments while the log is cleaned. */
  async #compactMeanwhile(): Promise<void> {
    const { log } = this.#keyed
    await flush(log)
    const compaction = this.#keyed.compact({ deleteRetentionMs: this.#deleteRetentionMs })
    for (let left = this.#random.below(6); left > 0; left--) {
      this.#append()
      log.stage()
      await keyedRecordsOf(log, 100 + this.#random.below(1000), log.offsetAt(log.writtenPosition))
    }
    if (this.#random.chance(0.5)) await this.#advanceLogStart()
    await compaction
    await this.#check('after compaction of a busy log')
  }

  async #advanceLogStart(): Promise<void> {
    const { log } = this.#keyed
    await flush(log)
    await log.advanceLogStart(log.start + this.#random.below(Math.min(12, log.end - log.start + 1)))
  }

  async #restart(how: 'close' | 'kill'): Promise<void> {
    await flush(this.#keyed.log)
    await flush(this.#follower)
    if (how === 'close') {
      await this.#keyed.log.close()
      await this.#follower.close()
    }
    this.#bench.kill()
    this.#keyed.log = await this.#bench.open()
    this.#follower = await this.#openFollower()
  }

  #openFollower(): Promise<Log> {
    return openOn(this.#bench.mount, this.#bench, '/data/follower')
  }

  /** The follower copies the log from its end on, and cleans its own files. */
  async #copy(): Promise<void> {
    const { log } = this.#keyed
    await flush(log)
    if (this.#follower.endPosition < log.base.position) return
    while (this.#follower.endPosition < log.endPosition) {
      const from = this.#follower.endPosition
      const read = { from, boundPosition: log.endPosition, bytesMax: 100 + this.#random.below(1000) }
      const found = await readLogEntries(log, read, () => true)
      if (found === null || !areBatchesIntact(found.entries)) throw new Error(`no entries at ${from}`)
      appendLogEntries(this.#follower, found.entries)
      if (this.#follower.endPosition !== found.until)
        throw new Error(`copied to another end than ${found.until}`)
    }
    await flush(this.#follower)
    if (this.#random.chance(0.3)) {
      const budget = { yieldIfSpent: async () => {} }
      const limits = { boundOffset: this.#follower.producers.lastStableOffset(log.end), minLagMs: 0 }
      await this.#follower.compact({ ...limits, deleteRetentionMs: 1e12, keyMapBytesMax: 1 << 16, budget })
    }
    const epochs = (of: Log) =>
      of
        .controlEntriesBetween(log.base.position, log.endPosition)
        .map(({ epoch, position }) => [epoch, position])
    same('control entries of the follower', epochs(this.#follower), epochs(log))
  }

  async #check(when: string): Promise<void> {
    await flush(this.#keyed.log)
    same(when, await keyedRecordsOf(this.#keyed.log, 50 + this.#random.below(1500)), this.#keyed.expected())
  }

  /** All transactions have ended. */
  async #checkCommitted(): Promise<void> {
    const { log } = this.#keyed
    if (log.start === 0 && this.#deleteRetentionMs > 1000) {
      const table = tableOf(await committedRecordsOf(this.#follower, 0))
      same('what the follower holds', table, tableOf(this.#keyed.expectedCommitted(0)))
    }
    const from = log.start + this.#random.below(Math.max(1, log.end - log.start))
    same(
      `read_committed from ${from}`,
      await committedRecordsOf(log, from),
      this.#keyed.expectedCommitted(from),
    )
  }

  /** A batch that is sent again is recognised by whoever has copied the log or replayed it. */
  async #checkProducers(log: Log): Promise<void> {
    if (log.start > 0 || log.end < this.#keyed.log.end) return
    const epochsOf = ({ producers }: Log) =>
      producers.list().map(({ producerId, producerEpoch }) => `${producerId}: ${producerEpoch}`)
    same('epochs of producers', epochsOf(log).sort(), epochsOf(this.#keyed.log).sort())
    for (const { sent } of this.#producers) {
      for (const bytes of sent) {
        const answer = log.producers.check(bytes)
        const baseOffset = typeof answer === 'object' && 'baseOffset' in answer ? answer.baseOffset : answer
        same('a batch that is sent again', baseOffset, Number(bytes.readBigInt64BE(0)))
      }
    }
  }
}

function same(what: string, actual: unknown, wanted: unknown): void {
  const [a, w] = [JSON.stringify(actual), JSON.stringify(wanted)]
  if (a !== w) throw new Error(`${what}:\n${a}\nwhere\n${w}\nshould be`)
}

t.test(`${count} random histories`, async (t) => {
  for (let seed = first; seed < first + count; seed++) {
    try {
      await new History(seed).run()
    } catch (error) {
      t.fail(`COMPACTION_SEED=${seed} COMPACTION_SEEDS=1: ${(error as Error).stack}`)
      return
    }
  }
  t.pass()
})
