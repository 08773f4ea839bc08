/** Random changes to logs that share a tiny ring, on a device that finishes its operations in any order. */
import t from 'tap'
import { Refused } from '../../../src/base/errors.ts'
import { nextTurn } from '../../../src/io/waiting.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { isLongRun } from '../../support/long-run.ts'
import { recordsOf } from '../fixture.ts'
import { type Partition, Store, unlessFaulted } from './fixture.ts'

const seeds = isLongRun ? 100 : 5
const turn = () => nextTurn({ soon: setImmediate })

function unlessTrimmed(error: unknown): void {
  if (!(error instanceof Refused)) throw error
}

class Run {
  readonly #random: SeededRandom
  readonly #store: Store
  /** Each finishes an operation of the device; null while it finishes them at once. */
  #held: (() => void)[] | null = null
  #isFull = false
  #syncing = new Set<Partition>()
  readonly problems: string[] = []

  constructor(seed: number) {
    const random = new SeededRandom(seed)
    this.#random = random
    this.#store = new Store({
      seed,
      fileBytes: 16_384,
      segmentBytesMax: random.chance(0.5) ? 1500 : 1 << 20,
      recoveryPointBytes: random.chance(0.5) ? 600 : Infinity,
      threadPoolWriteBytesMin: random.chance(0.7) ? 1 : 300,
      device: () => new Promise((resolve) => (this.#held === null ? resolve() : this.#held.push(resolve))),
    })
    this.#store.fault = ({ kind, growth = 0 }) =>
      this.#isFull && kind === 'write' && growth > 0
        ? { code: 'ENOSPC', written: random.below(Math.min(growth, 100)) }
        : undefined
  }

  async run(): Promise<void> {
    const store = this.#store
    await store.prepare()
    for (let life = 0; life < 2 && this.problems.length === 0; life++) {
      this.#held = []
      for (let step = 0; step < 60; step++) await this.#step()
      const held = this.#held
      this.#held = null
      this.#isFull = false
      if (this.#random.chance(0.5)) {
        this.#truncate(store.first)
        for (const finish of held) finish()
        await this.#checkProgress()
      }
      await this.#crash()
    }
  }

  async #step(): Promise<void> {
    const random = this.#random
    const partition = this.#store.partitions[random.chance(0.7) ? 0 : 1] as Partition
    const { log } = partition
    const choice = random.below(100)
    if (choice < 55) partition.append({ size: random.chance(0.1) ? 600 : 30 })
    else if (choice < 58) partition.controlEntry()
    else if (choice < 64) this.#truncate(partition)
    else if (choice < 74) log.flush()
    else if (choice < 76) log.maybeRoll(Infinity)
    else if (choice < 78) await this.#store.bench.clock.advance(500)
    else if (choice < 82) this.#isFull = !this.#isFull && random.chance(0.5)
    else if (choice < 84) void log.shortenRecovery(true)
    else if (choice < 88) this.#trim(partition)
    else if (choice < 92) this.#trimEarly(partition)
    else this.#checkRead(partition).catch(unlessTrimmed)
    if (random.chance(0.9)) log.stage()
    for (let count = random.below(8); count > 0; count--) {
      const held = this.#held ?? []
      held.splice(random.below(held.length || 1), 1)[0]?.()
      await turn()
      for (const each of this.#store.partitions) this.#follow(each)
    }
  }

  #truncate(partition: Partition): void {
    partition.truncate(Math.min(1 + this.#random.below(3), partition.model.truncationPositions().length - 1))
    partition.epoch()
  }

  /** Finds the last durable Raft entry that set the log start offset, and deletes the records before that entry. */
  #trim(partition: Partition): void {
    const { log, model } = partition
    const last = log
      .controlEntriesBetween(0, model.durable)
      .findLast(({ controlEntry }) => controlEntry.kind === 'logStart')
    if (last !== undefined && last.offset > model.requestedStart && log.writeStall === null)
      partition.advanceLogStart(last.offset).catch(unlessFaulted)
  }

  /** Deletes all durable records, or all but the last batch, as a replica with a full disk does without an entry. */
  #trimEarly(partition: Partition): void {
    const { log, model } = partition
    const offset = log.offsetAt(model.durable) - 2 * this.#random.below(2)
    if (offset > model.requestedStart) partition.advanceLogStart(offset).catch(unlessFaulted)
  }

  /** Does what a replica does: it counts on what is durable, and syncs when the log asks for that. */
  #follow(partition: Partition): void {
    const { log, model } = partition
    const syncing = this.#syncing
    model.durable = log.durablePosition
    if (syncing.has(partition) || (!log.needsSync && log.writeStall === null)) return
    syncing.add(partition)
    void log.sync().then(() => syncing.delete(partition), unlessFaulted)
  }

  async #checkRead({ name, log, model }: Partition): Promise<void> {
    const offset = this.#random.below(log.offsetAt(log.readablePosition) + 1)
    const branches = model.branches.length
    const { batches } = await log.read(offset, { boundOffset: log.end, maxBytes: 700, minOne: true })
    const got = batches.flatMap(recordsOf)
    const from = got[0]?.offset ?? 0
    if (branches !== model.branches.length) return
    if (JSON.stringify(got) !== JSON.stringify(model.records(from, from + got.length)))
      this.problems.push(`${name}: wrong records at ${offset}`)
  }

  /** One log alone goes round the ring, which it cannot if the other has left a hold on it. */
  async #checkProgress(): Promise<void> {
    const busy = this.#store.partitions[1] as Partition
    for (let round = 0; round < 12; round++) {
      busy.append()
      busy.log.stage()
      for (let turns = 0; busy.log.durablePosition < busy.log.endPosition; turns++) {
        if (turns === 20) return void this.problems.push('no progress')
        for (const each of this.#store.partitions) this.#follow(each)
        await turn()
      }
    }
  }

  /** A killed process also keeps the batches that count as written. */
  async #crash(): Promise<void> {
    const store = this.#store
    const isKill = this.#random.chance(0.5)
    for (const { log, model } of store.partitions) {
      if (log.fault !== null) this.problems.push(log.fault.message)
      const written = log.offsetAt(log.writtenPosition)
      const afterLastWritten = written === 0 ? 0 : log.positionOf(written - 1) + 1
      model.durable = Math.max(log.durablePosition, isKill ? afterLastWritten : 0)
    }
    await turn()
    this.#syncing = new Set()
    this.problems.push(...(await (isKill ? store.problemsAfterKill() : store.problemsAfterPowerLoss())))
    for (const partition of store.partitions) partition.epoch()
  }
}

t.test('logs serve the right records, make progress, and keep their promises after a crash', async (t) => {
  const problems: string[] = []
  for (let seed = 0; seed < seeds; seed++) {
    const run = new Run(seed)
    await run.run().catch((error: Error) => run.problems.push(`${error.stack}`))
    problems.push(...run.problems.map((problem) => `seed ${seed}: ${problem}`))
  }
  t.same(problems, [])
})
