// @slow
/** The chunks of uploads that were never completed are removed, and all snapshots stay. */
import t, { type Test } from 'tap'
import { NodeClock } from '../../../src/io/node-clock.ts'
import { WaitList } from '../../../src/io/waiting.ts'
import type { Timer } from '../../../src/io/world.ts'
import type { BrokerEvent } from '../../../src/testkit/embedded/embedded.ts'
import { SimDisk } from '../../../src/testkit/world/sim-disk.ts'
import {
  abandonUpload,
  append,
  carts,
  contentOf,
  load,
  logStart,
  storage,
  withCarts,
} from '../../client/snapshots/carts.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'

const timeoutMs = 3_600_000
const checkIntervalMs = 7
const capacityBytes = 24_000_000
/** A sixteenth of a small disk. */
const reserveBytes = 1_500_000

/** The real clock, which a test can move forward. Timers keep their real delay. */
class JumpingClock extends NodeClock {
  readonly #checks = new WaitList()
  #jumpedMs = 0

  override now(): number {
    return super.now() + this.#jumpedMs
  }

  override monotonic(): number {
    return super.monotonic() + this.#jumpedMs
  }

  override setTimer(delayMs: number, callback: () => void): Timer {
    if (delayMs === checkIntervalMs) this.#checks.resolveAll()
    return super.setTimer(delayMs, callback)
  }

  /** Resolves when the broker has checked its snapshots at the new time. */
  async jump(ms: number): Promise<void> {
    this.#jumpedMs += ms
    // Retention sets a timer with the same delay, so rounds of both are counted.
    for (let round = 0; round < 6; round++) await this.#checks.wait()
  }
}

async function start(t: Test, configs = {}) {
  const clock = new JumpingClock()
  const disk = new SimDisk({ capacityBytes }).mount()
  const events: BrokerEvent[] = []
  const client = await withCarts(t, {
    world: { clock, disk },
    configs,
    settings: {
      'log.retention.check.interval.ms': checkIntervalMs,
      'connections.max.idle.ms': 100 * timeoutMs,
    },
    onEvent: (event) => events.push(event),
  })
  const has = (name: string) => events.some(({ event }) => event === name)
  return {
    client,
    events,
    skip: (ms: number) => clock.jump(ms),
    usedBytes: () => capacityBytes - disk.freeBytes('/'),
    untilEvent: (name: string, stepMs = timeoutMs) =>
      until(name, async () => {
        await clock.jump(stepMs)
        return has(name)
      }),
    /** A different program takes the rest of the disk, and a little of the reserve. */
    async fillDisk(): Promise<void> {
      disk.open('/filler', 'create').write([Buffer.alloc(disk.freeBytes('/') - reserveBytes + 1000)], 0)
      await until('the disk is full', () => has('disk.low'))
    },
  }
}

t.test('an abandoned upload is removed from a partition without snapshots', async (t) => {
  const { client, untilEvent } = await start(t)
  await abandonUpload(client, 1_000_000)
  await untilEvent('snapshot.upload.removed')
  t.equal(await logStart(client, storage.topic), 2)
  t.equal((await load(client)).length, 10)
})

t.test('an abandoned upload is removed from after the snapshots, which stay as they are', async (t) => {
  const { client, untilEvent, usedBytes, skip, events } = await start(t, { 'lograft.snapshot.keep': '2' })
  const large = 'five'.repeat(200_000)
  await client.snapshots.save({ ...carts, offset: 5, content: large })
  await client.snapshots.save({ ...carts, offset: 9, content: 'nine' })
  const listed = await client.snapshots.list('carts')
  await abandonUpload(client, 4_000_000)
  const before = usedBytes()
  await untilEvent('snapshot.upload.removed')
  t.ok(usedBytes() < before - 2_000_000, 'its disk space is free')
  t.strictSame(await client.snapshots.list('carts'), listed)
  t.ok((await contentOf(client, 5)) === large)
  t.strictSame(await load(client), ['nine', '9'])
  for (let n = 0; n < 3; n++) await skip(timeoutMs)
  t.equal(events.filter(({ event }) => event === 'snapshot.upload.removed').length, 1, 'they are copied once')
  await t.rejects(client.snapshots.save({ ...carts, offset: 9, content: 'x' }), {
    code: 'DUPLICATE_RESOURCE',
  })
  await client.snapshots.save({ ...carts, offset: 10, content: 'ten' })
  t.match(await client.snapshots.list('carts'), whole([{ offset: 9 }, { offset: 10 }]))
})

t.test('an upload that takes longer than the timeout is kept while it makes progress', async (t) => {
  const { client, skip } = await start(t)
  await client.snapshots.save({ ...carts, offset: 2, content: 'two' })
  async function* slow() {
    for (let chunks = 1; chunks <= 6; chunks++) {
      yield Buffer.alloc(512 * 1024, 'a')
      await until('the chunk is stored', async () => {
        const [end] = await client.admin().listOffsets([{ ...storage, at: 'end' }])
        return (end?.offset ?? 0) >= 2 + chunks
      })
      await skip(timeoutMs / 2)
    }
  }
  t.match(await client.snapshots.save({ ...carts, offset: 9, content: slow() }), {
    sizeBytes: 6 * 512 * 1024,
  })
})

t.test('abandoned uploads are removed although new ones keep failing', async (t) => {
  const { client, skip, events } = await start(t)
  await client.snapshots.save({ ...carts, offset: 8, content: 'eight' })
  for (let attempt = 1; attempt <= 8; attempt++) {
    await abandonUpload(client, 1000 + attempt)
    await skip(timeoutMs / 2)
  }
  t.ok(events.some(({ event }) => event === 'snapshot.upload.removed'))
  t.strictSame(await load(client), ['eight', '8', '9'])
})

t.test('an upload that has filled the disk is removed without waiting for the timeout', async (t) => {
  const { client, untilEvent, fillDisk } = await start(t)
  await client.snapshots.save({ ...carts, offset: 8, content: 'eight' })
  await abandonUpload(client, 3_000_000)
  await fillDisk()
  await untilEvent('snapshot.upload.removed', 1000)
  await append(client, 1)
  t.strictSame(await load(client), ['eight', '8', '9', '0'])
})

t.test('a full disk without space for a copy of the snapshots is reported', async (t) => {
  const { client, untilEvent, fillDisk } = await start(t)
  const content = 'eight'.repeat(700_000)
  await client.snapshots.save({ ...carts, offset: 8, content })
  await abandonUpload(client, 500_000)
  await fillDisk()
  await untilEvent('snapshot.upload.kept', 1000)
  t.ok((await contentOf(client)) === content)
})
