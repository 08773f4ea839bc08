/** Compares a log with a plain array after random operations and crashes. */

import t from 'tap'
import type { ControlEntry, Log } from '../../src/log/log.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import fc from '../support/fast-check.ts'
import { append, Bench, directory, recordsOf, startEpoch, votersControlEntry } from './fixture.ts'
import { LogModel } from './model.ts'

// (Of doubles between 0 and 1 most are next to 0.)
const part = fc.integer({ min: 0, max: 1000 }).map((thousandths) => thousandths / 1000)
const operation = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.record({
      op: fc.constant('append' as const),
      count: fc.integer({ min: 1, max: 4 }),
      size: fc.integer({ min: 8, max: 90 }),
      timestamp: fc.integer({ min: 0, max: 3000 }),
      producer: fc.integer({ min: -1, max: 3 }),
    }),
  },
  { weight: 2, arbitrary: fc.record({ op: fc.constant('epoch' as const) }) },
  { weight: 2, arbitrary: fc.record({ op: fc.constantFrom('voters' as const, 'logStart' as const) }) },
  {
    weight: 4,
    arbitrary: fc.record({ op: fc.constantFrom('write' as const, 'sync' as const, 'syncLater' as const) }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      op: fc.constant('shorten' as const),
      isIdle: fc.boolean(),
      isAwaited: fc.boolean(),
    }),
  },
  { weight: 2, arbitrary: fc.record({ op: fc.constant('truncate' as const), part }) },
  { weight: 2, arbitrary: fc.record({ op: fc.constant('commit' as const), part }) },
  { weight: 2, arbitrary: fc.record({ op: fc.constantFrom('raise' as const, 'raiseLater' as const), part }) },
  {
    weight: 2,
    arbitrary: fc.record({ op: fc.constant('steps' as const), count: fc.integer({ min: 1, max: 30 }) }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      op: fc.constantFrom(
        'close' as const,
        'kill' as const,
        'power' as const,
        'roll' as const,
        'reindex' as const,
      ),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      op: fc.constantFrom('read' as const, 'time' as const),
      part,
      bytes: fc.integer({ min: 1, max: 1000 }),
    }),
  },
)
type Operation = typeof operation extends fc.Arbitrary<infer Value> ? Value : never

/** One run: the log, the model and the disk. */
class Run {
  readonly bench: Bench
  readonly model = new LogModel()
  log!: Log
  readonly #sequences = new Map<number, number>()
  /** Syncs and advances of the log start that are not awaited. */
  #later: Promise<unknown>[] = []

  constructor(seed: number) {
    const random = new SeededRandom(seed).fork('device')
    this.bench = new Bench({
      seed,
      openMax: 4,
      // All, some or none of the writes run in the thread pool and complete some steps later.
      threadPoolWriteBytesMin: [0, 0, 150, Infinity][(seed >> 1) % 4] ?? 0,
      device: async ({ kind }) => {
        if (kind !== 'write') return
        for (let steps = random.below(20); steps > 0; steps--) await null
      },
      partialBytes: (bytes) => random.below(bytes + 1),
      settings: { segmentMs: 1, segmentBytesMax: seed % 2 === 0 ? 300 : 1500 },
    })
  }

  async start(): Promise<void> {
    this.log = await this.bench.open()
    this.#epoch()
  }

  async do(operation: Operation): Promise<void> {
    const { log, model } = this
    switch (operation.op) {
      case 'append':
        return this.#append(operation)
      case 'epoch':
        return this.#epoch()
      case 'voters':
      case 'logStart': {
        this.#continueEpoch()
        const controlEntry: ControlEntry =
          operation.op === 'voters'
            ? votersControlEntry([1, 2, model.units.length])
            : { kind: 'logStart', offset: model.end }
        check(
          'position of a control entry',
          log.appendControlEntry(controlEntry, log.lastEpoch),
          model.units.length,
        )
        return model.appendControlEntry(controlEntry, log.lastEpoch)
      }
      case 'write':
        log.stage()
        return
      case 'sync':
        log.stage()
        model.durable = await log.sync()
        check('durable', model.durable, model.units.length)
        return
      case 'syncLater': {
        log.stage()
        this.#doLater(log.sync(), (position) => {
          // A truncation may come between the end of the sync and this callback.
          model.durable = Math.min(position, log.durablePosition)
        })
        return
      }
      case 'shorten': {
        const shortened = this.#doLater(log.shortenRecovery(operation.isIdle), () => {})
        if (operation.isAwaited) await shortened
        return
      }
      case 'commit':
        model.committed = Math.max(model.committed, Math.floor(operation.part * model.durable))
        return
      case 'truncate': {
        const cuts = model.truncationPositions()
        const position = cuts[Math.floor(operation.part * (cuts.length - 1))] ?? model.units.length
        model.truncate(position)
        log.truncate(position)
        this.#sequences.clear()
        return
      }
      case 'raise':
      case 'raiseLater': {
        const offset = Math.floor(operation.part * model.offsetAt(model.committed))
        if (offset <= model.requestedStart) return
        model.requestedStart = offset
        const raised = this.#doLater(log.advanceLogStart(offset), () => {
          model.start = offset
        })
        if (operation.op === 'raise') await raised
        return
      }
      case 'steps':
        for (let i = 0; i < operation.count; i++) await null
        return
      case 'roll':
        this.bench.clock.jump(1)
        log.maybeRoll()
        return
      case 'reindex':
        return this.#spoilIndexes()
      case 'read':
        return await this.#read(operation.part, operation.bytes)
      case 'time':
        return await this.#time(operation.part)
      default:
        return await this.#reopen(operation.op)
    }
  }

  /** The result of an operation does not count if the process was killed meanwhile. */
  #doLater<Value>(work: Promise<Value>, settled: (value: Value) => void): Promise<void> {
    const { mount } = this.bench
    const isAlive = (): boolean => mount === this.bench.mount
    const done = work.then(
      (value) => {
        if (isAlive()) settled(value)
      },
      (error: unknown) => {
        if (isAlive()) throw error
      },
    )
    this.#later.push(done)
    return done
  }

  #append({ count, size, timestamp, producer }: Extract<Operation, { op: 'append' }>): void {
    this.#continueEpoch()
    const baseSequence = this.#sequences.get(producer) ?? 0
    const shape =
      producer < 0 ? {} : { producerId: producer, producerEpoch: this.log.lastEpoch, baseSequence }
    const bytes = append(this.log, { count, size, timestamp, ...shape })
    this.#sequences.set(producer, baseSequence + count)
    this.model.append(bytes)
  }

  /** After a truncation a new epoch begins, unless an older leader continues its own. */
  #continueEpoch(): void {
    if (this.log.lastEpoch === 0 || !this.model.mayContinueEpoch) this.#epoch()
  }

  #epoch(): void {
    const epoch = this.model.largestEpoch + 1
    startEpoch(this.log, epoch)
    this.model.appendControlEntry({ kind: 'epochStart', leaderId: 1 }, epoch)
    this.#sequences.clear()
  }

  async #read(where: number, maxBytes: number): Promise<void> {
    const { log, model } = this
    log.stage()
    await log.sync() // also writes batches that wait for a truncation or a control entry
    const offset = model.requestedStart + Math.floor(where * (model.end - model.requestedStart))
    const bounds = model.truncationPositions().map((position) => model.offsetAt(position))
    const boundOffset = bounds[Math.floor(where * (bounds.length - 1))] ?? model.end
    const read = await log.read(offset, { boundOffset, maxBytes, minOne: true })
    const records = read.batches.flatMap(recordsOf)
    const first = records[0]?.offset ?? offset
    check('read', records, model.records(first, read.nextOffset))
    check('next offset', read.nextOffset, (records.at(-1)?.offset ?? offset - 1) + 1)
    check('no bytes', log.bytesBetween(boundOffset, boundOffset), 0)
    const bytes = log.bytesBetween(offset, boundOffset)
    const wanted = model.bytesBetween(offset, boundOffset)
    const slack = this.bench.settings.indexIntervalBytes + 600 // an index entry may lie one batch before
    if (Math.abs(bytes - wanted) > slack) throw new Error(`${bytes} bytes between, not ${wanted}`)
    if (offset < boundOffset && records.length === 0) throw new Error('at least one batch')
    if (read.nextOffset > boundOffset && records.length > 0) throw new Error('nothing above the bound')
    if (
      read.bytes > maxBytes &&
      new Set(
        model.units.flatMap((unit) =>
          unit.kind === 'record' && records.some((record) => record.offset === unit.record.offset)
            ? [unit.batch]
            : [],
        ),
      ).size > 1
    )
      throw new Error('one batch at most over the limit')
  }

  async #time(where: number): Promise<void> {
    const { log, model } = this
    log.stage()
    await log.sync()
    const bounds = model.truncationPositions().map((position) => model.offsetAt(position))
    const bound = bounds[Math.floor(where * (bounds.length - 1))] ?? model.end
    const timestamp = Math.floor(where * 3100)
    check(
      'time',
      offsetOf(await log.offsetForTime(timestamp, bound)),
      offsetOf(model.forTime(timestamp, bound)),
    )
    check('latest', offsetOf(await log.offsetOfMaxTimestamp(bound)), offsetOf(model.maxTimestamp(bound)))
  }

  #spoilIndexes(): void {
    const { disk, mount, random } = this.bench
    for (const name of mount.list(directory)) {
      if (!name.endsWith('.index') || random.chance(0.5)) continue
      disk.damage(`${directory}/${name}`, (bytes) => {
        if (bytes.length > 0) bytes.writeUInt8(random.below(256), random.below(bytes.length))
        return bytes
      })
    }
  }

  async #reopen(how: 'close' | 'kill' | 'power'): Promise<void> {
    const { bench, model } = this
    if (how === 'close') {
      await this.log.close()
      model.durable = model.units.length
    }
    if (how === 'power') bench.losePower()
    else bench.kill()
    this.#later = []
    this.log = await bench.open()
    const problem = how === 'close' ? await model.difference(this.log) : await model.adopt(this.log)
    if (problem !== null) throw new Error(`after ${how}: ${problem}`)
    this.#sequences.clear()
    // A new epoch begins, as after every restart.
    this.#epoch()
  }

  async finish(): Promise<void> {
    this.log.stage()
    await Promise.all(this.#later)
    await this.log.sync()
    const problem = await this.model.difference(this.log)
    if (problem !== null) throw new Error(`at the end: ${problem}`)
  }
}

function offsetOf(place: { offset: number; timestamp: number; epoch: number } | null | undefined): unknown {
  return place ? [place.offset, place.timestamp, place.epoch] : null
}

function check(what: string, actual: unknown, wanted: unknown): void {
  const [a, w] = [JSON.stringify(actual), JSON.stringify(wanted)]
  if (a !== w) throw new Error(`${what}: ${a} where ${w} should be`)
}

t.test('a log equals a plain array after any sequence of operations', async (t) => {
  const property = fc.property(
    fc.integer({ min: 0, max: 1 << 30 }),
    fc.array(operation, { minLength: 10, maxLength: 60, size: 'max' }),
    async (seed, operations) => {
      const run = new Run(seed)
      await run.start()
      for (const one of operations) await run.do(one)
      await run.finish()
    },
  )
  // LOG_MODEL_RUNS sets the number of runs; LOG_MODEL_REPLAY='seed path' repeats a failure.
  const runs = Number(process.env.LOG_MODEL_RUNS ?? 150)
  const [seed, path] = process.env.LOG_MODEL_REPLAY?.split(' ') ?? []
  const replay =
    seed === undefined || path === undefined ? {} : { seed: Number(seed), path, endOnFailure: true }
  await t.resolves(fc.assert(property, { numRuns: runs, ...replay }))
})

t.test('a truncation at any step of a sync leaves nothing durable that a power loss removes', async (t) => {
  const record = { op: 'append', count: 1, size: 8, timestamp: 0, producer: 0 } as const
  const truncateAfter = async (count: number) => {
    const run = new Run(603_979_764)
    await run.start()
    const operations: Operation[] = [
      { op: 'sync' },
      record,
      { op: 'syncLater' },
      { op: 'steps', count },
      { op: 'truncate', part: 0 },
      record,
      { op: 'steps', count: 13 },
      { op: 'power' },
    ]
    for (const one of operations) await run.do(one)
  }
  for (let count = 0; count < 50; count++) await t.resolves(truncateAfter(count), `after ${count} steps`)
})
