/** An object store in memory, whose delays and failures come from a clock and a source of randomness. */
import { unpooledCopy } from '../../base/buffer-pool.ts'
import { type ObjectPage, type ObjectStore, objectsPerPage, StoreFaulted } from '../../io/object-store.ts'
import type { World } from '../../io/world.ts'

/** A call has the faults that are set when it begins. */
export interface StoreFaults {
  /** 'down' fails every call, 'hanging' lets it time out, and 'refusing' rejects its credentials. */
  state: 'up' | 'down' | 'hanging' | 'refusing'
  /** Every call takes this long, and a random part of `jitterMs`. It takes effect halfway through. */
  latencyMs: number
  jitterMs: number
  /** The probability that a call fails. Half of the writes that fail this way take effect all the same. */
  errorRate: number
  /** The probability that a put or a removal times out, and takes effect up to `lateMs` afterwards. */
  lateWriteRate: number
  lateMs: number
  timeoutMs: number
}

export const noStoreFaults: Readonly<StoreFaults> = {
  state: 'up',
  latencyMs: 0,
  jitterMs: 0,
  errorRate: 0,
  lateWriteRate: 0,
  lateMs: 30_000,
  timeoutMs: 10_000,
}

type Method = 'put' | 'get' | 'remove' | 'list'

export class SimObjectStore implements ObjectStore {
  readonly url = 'memory://store'
  /** A test may change them at any time. */
  readonly faults: StoreFaults = { ...noStoreFaults }
  /** The calls that have begun. */
  readonly calls: Record<Method, number> = { put: 0, get: 0, remove: 0, list: 0 }
  /** The content by key. A test may read, damage and remove it. */
  readonly objects: Map<string, Buffer>
  /** Called just before an object is stored, or removed (`content` is null). */
  onWrite: (key: string, content: Buffer | null) => void = () => {}
  readonly #world: Pick<World, 'clock' | 'random'>
  readonly #onClose = new Set<() => void>()
  #isClosed = false

  /**
   * @param world its clock must outlive the brokers, so that the late write of a killed broker still arrives
   * @param objects those of another store, for a second way to the same bucket that has faults of its own
   */
  constructor(world: Pick<World, 'clock' | 'random'>, objects = new Map<string, Buffer>()) {
    this.#world = world
    this.objects = objects
  }

  put(key: string, content: readonly Buffer[]): Promise<void> {
    const bytes = unpooledCopy(Buffer.concat(content))
    return this.#call('put', key, () => {
      this.onWrite(key, bytes)
      this.objects.set(key, bytes)
    })
  }

  async get(key: string, into: Buffer, position: number): Promise<number> {
    const bytes = await this.#call('get', key, () => this.objects.get(key))
    if (bytes === undefined)
      throw new StoreFaulted('missing', `get ${this.url}/${key}: there is no such object`)
    return bytes.subarray(position).copy(into)
  }

  remove(keys: readonly string[]): Promise<void> {
    const doomed = [...keys]
    return this.#call('remove', doomed[0] ?? '', () => {
      for (const key of doomed.filter((one) => this.objects.has(one))) {
        this.onWrite(key, null)
        this.objects.delete(key)
      }
    })
  }

  list(prefix: string, after = ''): Promise<ObjectPage> {
    return this.#call('list', prefix, () => {
      const keys = [...this.objects.keys()].filter((key) => key.startsWith(prefix) && key > after).sort()
      return {
        objects: keys
          .slice(0, objectsPerPage)
          .map((key) => ({ key, size: this.objects.get(key)?.length ?? 0 })),
        isTruncated: keys.length > objectsPerPage,
      }
    })
  }

  close(): void {
    this.#isClosed = true
    for (const reject of this.#onClose) reject()
  }

  async #call<Result>(method: Method, key: string, effect: () => Result): Promise<Result> {
    const { clock, random } = this.#world
    const { state, latencyMs, jitterMs, errorRate, lateWriteRate, lateMs, timeoutMs } = this.faults
    const operation = `${method} ${this.url}/${key}`
    const isWrite = method === 'put' || method === 'remove'
    const happens = (probability: number): boolean => probability > 0 && random.float() < probability
    this.calls[method]++
    const oneWayMs = (latencyMs + (jitterMs > 0 ? random.float() * jitterMs : 0)) / 2
    await this.#wait(oneWayMs, operation)
    if (state === 'refusing') throw new StoreFaulted('refused', `${operation}: access denied`)
    if (state === 'down') throw new StoreFaulted('unavailable', `${operation}: the store is down`)
    if (state === 'hanging' || (isWrite && happens(lateWriteRate))) {
      if (state === 'up') clock.setTimer(timeoutMs + random.float() * lateMs, effect)
      await this.#wait(timeoutMs, operation)
      throw new StoreFaulted('unavailable', `${operation}: timed out`)
    }
    if (happens(errorRate)) {
      if (isWrite && happens(0.5)) effect()
      throw new StoreFaulted('unavailable', `${operation}: the connection was reset`)
    }
    const result = effect()
    await this.#wait(oneWayMs, operation)
    return result
  }

  #wait(ms: number, operation: string): Promise<void> {
    return new Promise((resolve, reject) => {
      const abort = (): void => reject(new StoreFaulted('unavailable', `${operation}: the store is closed`))
      if (this.#isClosed) return abort()
      this.#onClose.add(abort)
      const proceed = (): void => {
        this.#onClose.delete(abort)
        resolve()
      }
      if (ms > 0) this.#world.clock.setTimer(ms, proceed)
      else this.#world.clock.soon(proceed)
    })
  }
}
