// @slow
/**
 * A power loss at every single disk operation: everything acknowledged is there, the log is a prefix of what
 * was written, and it can be appended to.
 */
import t from 'tap'
import type { Log } from '../../src/log/log.ts'
import type { DiskOperation } from '../../src/testkit/world/sim-disk.ts'
import { isLongRun } from '../support/long-run.ts'
import { append, Bench, flush, startEpoch } from './fixture.ts'
import { LogModel } from './model.ts'

const reads = new Set<DiskOperation['kind']>(['read'])

/** Runs the same operations on a log and on its model. */
class Script {
  readonly bench: Bench
  readonly model = new LogModel()
  log!: Log
  #operations = 0
  #powerOffAt = Number.POSITIVE_INFINITY
  #cutOff = (): void => {}
  off: Promise<void>
  isOff = false

  /** @param powerOffAt the disk operation at which the power is lost */
  constructor(seed: number, powerOffAt: number, isReplicated = true) {
    this.off = this.#newOff()
    this.bench = new Bench({
      seed,
      isReplicated,
      openMax: 6,
      onOperation: (operation) => {
        if (reads.has(operation.kind) || ++this.#operations !== this.#powerOffAt) return undefined
        this.#cutOff()
        return 'powerOff'
      },
    })
    this.#operations = 0 // the creation of the log's directory does not count
    this.#powerOffAt = powerOffAt
  }

  #newOff(): Promise<void> {
    this.isOff = false
    return new Promise((resolve) => {
      this.#cutOff = () => {
        this.isOff = true
        resolve()
      }
    })
  }

  get operations(): number {
    return this.#operations
  }

  epoch(): void {
    const epoch = this.model.largestEpoch + 1
    startEpoch(this.log, epoch)
    this.model.appendControlEntry({ kind: 'epochStart', leaderId: 1 }, epoch)
  }

  append(count: number, size = 40): void {
    const producer = this.model.units.length % 3
    const shape =
      producer === 0 ? {} : { producerId: producer, producerEpoch: 0, baseSequence: this.model.end }
    // Each branch has timestamps of its own, which jump.
    const timestamp = 1000 + ((this.model.end * 7 + this.model.branches.length * 31) % 97)
    this.model.append(append(this.log, { count, size, timestamp, ...shape }))
  }

  controlEntry(kind: 'voters' | 'logStart'): void {
    const controlEntry =
      kind === 'voters'
        ? { kind, voters: [1, 2, 3], outgoing: [1, 2], revision: 0 }
        : { kind, offset: this.model.end }
    this.log.appendControlEntry(controlEntry, this.log.lastEpoch)
    this.model.appendControlEntry(controlEntry, this.log.lastEpoch)
  }

  async sync(): Promise<void> {
    this.model.durable = await flush(this.log)
  }

  truncate(back: number): void {
    const cuts = this.model.truncationPositions()
    const position = cuts[Math.max(0, cuts.length - 1 - back)] ?? this.model.units.length
    this.model.truncate(position)
    this.log.truncate(position)
  }

  async raise(offset: number): Promise<void> {
    this.model.requestedStart = offset
    await this.log.advanceLogStart(offset)
    this.model.start = offset
  }

  /** Opens the log after a power loss. Returns what is wrong, or null. */
  async recover(): Promise<string | null> {
    this.bench.losePower()
    // Another power loss interrupts the recovery, unless that is short.
    this.#operations = 0
    this.#powerOffAt = 1 + this.bench.random.below(12)
    this.off = this.#newOff()
    const opening = this.bench.open()
    await Promise.race([
      opening.catch((error) => (this.bench.refusesGarbage(error) ? undefined : this.off)),
      this.off,
    ])
    this.#powerOffAt = Number.POSITIVE_INFINITY
    this.bench.losePower()
    try {
      this.log = await this.bench.open()
    } catch (error) {
      if (!this.bench.refusesGarbage(error)) throw error
      await this.bench.salvage()
      return await this.model.lostInSalvage(await this.bench.open())
    }
    const problem = await this.model.adopt(this.log)
    if (problem !== null) return problem
    this.epoch()
    this.append(2)
    await this.sync()
    this.truncate(1)
    this.epoch()
    this.append(3)
    await this.sync()
    await this.log.close()
    this.bench.kill()
    this.log = await this.bench.open()
    return await this.model.difference(this.log)
  }
}

const scripts: Record<string, (s: Script) => Promise<void>> = {
  'append and roll': async (s) => {
    s.epoch()
    for (let i = 0; i < 14; i++) {
      s.append(1 + (i % 3), 60)
      if (i % 4 === 3) await s.sync()
      else if (i % 2 === 1) s.log.stage()
    }
    s.log.maybeRoll()
    s.append(2)
    await s.sync()
  },
  'no batch yet': async (s) => {
    s.epoch()
    await s.sync()
    s.epoch()
    await s.sync()
  },
  'control entries between batches': async (s) => {
    s.epoch()
    for (let i = 0; i < 4; i++) {
      s.append(1)
      s.controlEntry(i % 2 === 0 ? 'voters' : 'logStart')
      s.append(2)
      s.log.stage()
      if (i % 2 === 1) s.epoch()
      s.append(1)
      if (i % 2 === 0) await s.sync()
    }
    await s.sync()
  },
  'truncate what is durable, and write anew': async (s) => {
    s.epoch()
    for (let i = 0; i < 10; i++) s.append(2, 70)
    await s.sync()
    s.truncate(3)
    s.epoch()
    s.append(3, 30)
    s.append(1, 90)
    s.log.stage()
    await s.sync()
    s.truncate(9)
    s.truncate(10)
    s.epoch()
    s.append(2, 50)
    await s.sync()
  },
  'truncate while a sync is under way': async (s) => {
    s.epoch()
    for (let i = 0; i < 6; i++) s.append(2, 70)
    await s.sync()
    for (let i = 0; i < 4; i++) s.append(2, 70)
    s.log.stage()
    const syncing = s.log.sync()
    s.truncate(5)
    s.epoch()
    s.append(1, 20)
    s.log.stage()
    s.model.durable = Math.min(await syncing, s.model.units.length)
    await s.sync()
  },
  'advance the log start': async (s) => {
    s.epoch()
    for (let i = 0; i < 12; i++) s.append(2, 70)
    s.controlEntry('logStart')
    await s.sync()
    s.model.committed = s.model.durable
    await s.raise(5)
    s.append(1)
    await s.raise(13)
    s.epoch()
    s.append(2)
    await s.sync()
    s.model.committed = s.model.durable
    await s.raise(s.model.end)
    s.append(1)
    await s.sync()
  },
  'advance the log start inside batches, and again inside the same one': async (s) => {
    s.epoch()
    for (let i = 0; i < 8; i++) s.append(3, 70)
    s.controlEntry('voters')
    s.epoch()
    for (let i = 0; i < 4; i++) s.append(4, 70)
    s.controlEntry('logStart')
    await s.sync()
    s.model.committed = s.model.durable
    await s.raise(7)
    await s.raise(8)
    await s.raise(22)
    s.append(2)
    await s.raise(25)
    await s.raise(27)
    await s.sync()
    s.model.committed = s.model.durable
    await s.raise(s.model.end - 1)
    s.append(1)
    await s.sync()
  },
  'advance the log start to a segment that is not durable yet': async (s) => {
    s.epoch()
    for (let i = 0; s.log.segmentSummaries.length < 2; i++) {
      s.append(2, 70)
      if (i % 2 === 0) await s.sync()
      if (s.log.sizeBytes > 1200) break
    }
    await s.sync()
    s.model.committed = s.model.durable
    const start = s.model.end
    for (let i = 0; i < 3; i++) s.append(3, 90)
    s.log.stage()
    await s.raise(start)
    s.append(1)
    await s.sync()
  },
  ...Object.fromEntries(
    // After this many operations of advanceLogStart.
    [1, 2, 3].map((operations) => [
      `truncate while the log start advances, after ${operations}`,
      async (s: Script) => {
        s.epoch()
        s.append(5)
        s.controlEntry('logStart')
        await s.sync()
        s.model.committed = s.model.durable
        s.append(1)
        await s.sync()
        const raising = s.raise(5)
        const until = s.operations + operations
        let isRaised = false
        const ended = (): void => {
          isRaised = true
        }
        void raising.then(ended, ended)
        while (s.operations < until && !isRaised && !s.isOff) await Promise.resolve()
        s.truncate(1)
        await raising
        s.epoch()
        s.append(2)
        await s.sync()
      },
    ]),
  ),
  'truncate a control entry that is no epoch start, and the batches behind it': async (s) => {
    s.epoch()
    s.append(4)
    s.controlEntry('voters')
    s.append(1)
    s.append(2)
    await s.sync()
    s.truncate(3)
    s.epoch()
    s.append(3)
    await s.sync()
  },
  'truncate a sealed segment and seal it again with other timestamps': async (s) => {
    s.epoch()
    for (let i = 0; i < 14; i++) s.append(2, 40)
    await s.sync()
    s.truncate(10)
    s.epoch()
    for (let i = 0; i < 12; i++) s.append(2, 40)
    await s.sync()
    for (let i = 0; i < 6; i++) s.append(2, 40)
    await s.sync()
  },
  'truncate below producer checkpoints, and pass them again with other timestamps': async (s) => {
    s.log.configure({ ...s.bench.settings, segmentBytesMax: 1 << 20 })
    for (const truncated of [0, 7, 4]) {
      s.truncate(truncated)
      s.epoch()
      for (let i = 1; i <= 8; i++) {
        s.append(2, 40)
        if (i % 4 === 0) await s.sync()
      }
    }
  },
  'change a log that is marked as clean while it is open': async (s) => {
    s.epoch()
    for (const change of [() => s.append(2), () => s.truncate(2), () => s.controlEntry('voters')]) {
      for (let i = 0; i < 3; i++) s.append(2, 40)
      await s.log.shortenRecovery(true)
      if (s.isOff) return
      s.model.durable = s.log.durablePosition
      change()
      s.epoch()
      await s.sync()
    }
  },
  'compact the journal': async (s) => {
    s.epoch()
    for (let i = 0; i < 150; i++) {
      s.controlEntry('logStart')
      if (i % 50 === 0) s.append(1)
    }
    await s.sync()
    s.model.committed = s.model.durable
    s.append(1)
    s.append(1)
    const raising = s.raise(3)
    raising.catch(() => {}) // the power may be lost before it is awaited
    s.controlEntry('voters')
    s.append(1)
    s.log.stage()
    await raising
    await s.sync()
  },
  'close and open again': async (s) => {
    s.epoch()
    for (let i = 0; i < 5; i++) s.append(2, 70)
    await s.log.close()
    s.model.durable = s.model.units.length
    s.log = await s.bench.open()
    s.epoch()
    s.append(2)
    s.log.stage()
    s.truncate(4)
    s.epoch()
    s.append(1)
    await s.sync()
    await s.log.close()
    s.model.durable = s.model.units.length
    s.log = await s.bench.open()
    await s.log.close()
  },
  // The clean marker is not synced: it may be lost or torn, and may come back after it was deleted.
  'close, perhaps lose power, and replace the batches by others of the same size': async (s) => {
    s.epoch()
    for (let i = 0; i < 4; i++) s.append(2, 70)
    for (let round = 0; round < 3; round++) {
      const { mount } = s.bench
      await s.log.close()
      if (s.bench.mount !== mount) return // the power was lost at the last operation of the close
      s.model.durable = s.model.units.length
      if (round > 0) s.bench.losePower()
      s.log = await s.bench.open()
      // Replace all but one batch. The new epoch's first entry is stored in a separate file, the control log. That file
      // does not grow until it is synced.
      s.truncate(4)
      s.epoch()
      for (let i = 0; i < 4; i++) s.append(2, 70)
      s.log.stage()
      if (round !== 1) await s.sync()
    }
    await s.sync()
  },
}

/** Runs to the end or to the power loss. Returns the number of disk operations. */
async function run(script: (s: Script) => Promise<void>, s: Script): Promise<number> {
  const work = (async () => {
    s.log = await s.bench.open()
    await script(s)
  })()
  const failed = work.catch((error: unknown) => {
    // After a power loss a call never settles, or fails with an error of the disk.
    if (!s.isOff) throw error
  })
  await Promise.race([failed, s.off])
  return s.operations
}

for (const [name, script] of Object.entries(scripts)) {
  t.test(name, async (t) => {
    // Only a leader makes a log truncate, so an only replica never has old batches among the pages of new ones.
    const needsPeers = /\.truncate\(/.test(String(script))
    const total = await run(script, new Script(1, Number.POSITIVE_INFINITY))
    const seeds = Number(process.env.LOG_CRASH_SEEDS ?? (isLongRun ? 10 : 1))
    const failures: string[] = []
    for (let at = 1; at <= total + 1; at++) {
      for (let seed = 0; seed < seeds; seed++) {
        for (const isReplicated of needsPeers ? [true] : [true, false]) {
          const s = new Script(seed * 1000 + at, at, isReplicated)
          await run(script, s)
          const problem = await s.recover().catch((error: unknown) => (error as Error).stack ?? String(error))
          if (problem !== null)
            failures.push(`at ${at} of ${total}, seed ${seed}, peers ${isReplicated}: ${problem}`)
        }
      }
    }
    t.same(failures.slice(0, 3), [], `${total} points, ${seeds} losses of power each`)
  })
}
