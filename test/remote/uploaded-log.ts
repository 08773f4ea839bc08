/** A partition whose objects a test writes itself, and a `RemoteReader` on virtual time. */
import { releaseAll } from '../../src/base/buffer-pool.ts'
import type { BrokerEvent } from '../../src/base/event.ts'
import type { AbortedTransaction } from '../../src/log/log.ts'
import type { RemoteLog } from '../../src/log/remote-log.ts'
import { emptyManifest, type RemoteRange, uploadedEnd } from '../../src/log/state/manifest.ts'
import { objectKey, partitionPrefix } from '../../src/log/state/object-key.ts'
import * as batch from '../../src/records/batch.ts'
import { BatchBuilder, type BatchOptions } from '../../src/records/records.ts'
import { type BuiltObject, buildIndexObject, buildRecordsObject } from '../../src/remote/object-format.ts'
import { RemoteReader } from '../../src/remote/remote-reader.ts'
import { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { SimObjectStore } from '../../src/testkit/world/sim-object-store.ts'
import { VirtualClock } from '../../src/testkit/world/virtual-clock.ts'
import { PoisonedBuffers } from '../support/poisoned-buffers.ts'
import { type SettingValues, settingsOf } from '../support/settings.ts'

export const topicId = '11111111-1111-4111-8111-111111111111'
export const MiB = 1024 * 1024

/** A batch with one record of `valueBytes` for each timestamp. */
export function batchAt(
  timestamps: readonly number[],
  valueBytes = 10,
  options: Partial<BatchOptions> = {},
): Buffer {
  const builder = new BatchBuilder({ codec: 'none', ...options })
  for (const timestamp of timestamps)
    builder.append({ timestamp, key: null, value: Buffer.alloc(valueBytes, 'v'), headers: [] })
  return builder.build()
}

export class ReaderFixture {
  readonly clock = new VirtualClock()
  readonly store = new SimObjectStore({ clock: this.clock, random: new SeededRandom(1) })
  readonly events: BrokerEvent[] = []
  readonly reader: RemoteReader
  #partitions = 0

  constructor(settings: SettingValues = {}) {
    this.reader = new RemoteReader({
      store: this.store,
      world: { clock: this.clock, buffers: new PoisonedBuffers() },
      settings: settingsOf(settings),
      memoryBytes: 4096 * MiB,
      onEvent: (event) => this.events.push(event),
    })
  }

  partition(): UploadedLog {
    return new UploadedLog(this, this.#partitions++)
  }

  /** Advances the clock until the promise settles. */
  async inTime<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false
    const settled = () => {
      isSettled = true
    }
    promise.then(settled, settled)
    while (!isSettled) await this.clock.advance(10)
    return await promise
  }
}

export class UploadedLog {
  manifest = emptyManifest
  epochOf: (offset: number) => number = () => 3
  downloads = 0
  readonly remote: RemoteLog
  readonly #store: SimObjectStore
  readonly #index: number

  constructor({ store, reader }: ReaderFixture, index: number) {
    this.#store = store
    this.#index = index
    this.remote = reader.open({
      name: `orders-${index}`,
      topicId,
      log: this,
      expandedBytesMax: () => MiB,
      onDownloaded: () => this.downloads++,
    })
  }

  /** The local log begins where the uploaded one ends. */
  get start(): number {
    return uploadedEnd(this.manifest)
  }

  /** Gives the batches their offsets, and stores them as one object. */
  upload(batches: readonly Buffer[], aborted: readonly AbortedTransaction[] = []): RemoteRange {
    let baseOffset = this.start
    for (const one of batches) {
      batch.stamp(one, 0, { baseOffset, leaderEpoch: 3 })
      baseOffset = batch.nextOffset(one, 0)
    }
    const range = this.#put(
      buildRecordsObject({ topicId, index: this.#index, batches, aborted, lastAppendMs: 1000 }),
    )
    this.manifest = { ...this.manifest, entries: [...this.manifest.entries, range] }
    return range
  }

  /** Uploads objects of batches that have one record and about 64 KiB. */
  fill(objects: number, objectBytes: number): void {
    const one = batchAt([1], 64 * 1024)
    for (let i = 0; i < objects; i++)
      this.upload(Array.from({ length: objectBytes >> 16 }, () => Buffer.from(one)))
  }

  /** Replaces the first `count` entries by an index object. */
  index(count: number): void {
    const { entries } = this.manifest
    const range = this.#put(buildIndexObject(entries.slice(0, count)))
    this.manifest = { ...this.manifest, entries: [range, ...entries.slice(count)] }
  }

  /** Reads up to the end as a fetch does, and returns the base offsets of the batches. */
  async readAll(from = 0, maxBytes = MiB): Promise<number[]> {
    const offsets: number[] = []
    for (let offset = from; offset < this.start;) {
      const read = await this.remote.read(offset, { maxBytes, minOne: true, boundOffset: this.start })
      for (const run of read.batches) {
        for (let at = 0; at < run.length; at += batch.batchSize(run, at)) {
          if (!batch.verifyCrc(run, at)) throw new Error(`a damaged batch was read at offset ${offset}`)
          offsets.push(batch.baseOffset(run, at))
        }
      }
      releaseAll(read.batches)
      offset = read.nextOffset
    }
    return offsets
  }

  #put({ content, range }: BuiltObject): RemoteRange {
    const name = { ...range, epoch: 3, id: this.#store.objects.size.toString(16) }
    const key = objectKey(partitionPrefix('cluster', topicId, this.#index), name)
    this.#store.objects.set(key, Buffer.concat(content))
    return { ...range, key }
  }
}
