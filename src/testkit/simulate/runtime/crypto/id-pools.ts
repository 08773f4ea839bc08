/**
 * nanoid and uuid fetch random bytes in bulk, and keep the rest in a private pool. It would carry bytes into a seed,
 * which then does not replay, and predictable bytes out of one. Both refill a pool whose `length` is too small.
 */
import type { SeededRandom } from '../../../world/seeded-random.ts'
import { callingPackage } from '../call-stack.ts'
import type { Interceptor, Overrides } from '../overrides.ts'

/** nanoid up to version 5 fetches 128 ids at once, and uuid up to version 13 fetches 256 bytes. */
const poolUnitBytes = 128
const poolingPackages: readonly unknown[] = ['nanoid', 'uuid']

/** Makes a pool appear empty everywhere but where it is being filled: in this run, or outside of all runs. */
export function expiringPools(interceptor: Interceptor, [pool]: readonly unknown[]): void {
  if (!ArrayBuffer.isView(pool) || pool.byteLength % poolUnitBytes !== 0) return
  if (!poolingPackages.includes(callingPackage(interceptor.wrapper))) return
  // Each run has a substitute of its own.
  const { substitute } = interceptor
  const get = (): number => (interceptor.substitute === substitute ? pool.byteLength : 0)
  Object.defineProperty(pool, 'length', { get, configurable: true })
}

/**
 * The pool of nanoid 6 is a string, whose size grows with each refill. In a run it gets a stand-in that serves one id.
 * Each refill has a stream of its own, so the id does not depend on the size.
 */
export class NanoidStreams {
  readonly #overrides: Overrides
  readonly #seed: SeededRandom
  #stream: SeededRandom | null = null
  #refills = 0

  constructor(overrides: Overrides, seed: SeededRandom) {
    this.#overrides = overrides
    this.#seed = seed
  }

  current(): SeededRandom {
    if (this.#stream !== null) return this.#stream
    this.#replaceStringPools()
    return this.#next()
  }

  #next(): SeededRandom {
    this.#stream = this.#seed.fork(`nanoid ${this.#refills++}`)
    return this.#stream
  }

  #replaceStringPools(): void {
    const realToString = Reflect.get(Buffer.prototype, 'toString') as (...args: unknown[]) => string
    const next = this.#next.bind(this)
    this.#overrides.set(Buffer.prototype, 'toString', function decode(this: Buffer, ...args: unknown[]) {
      const text = realToString.apply(this, args)
      if (args[0] !== 'latin1' || callingPackage(decode) !== 'nanoid') return text
      next()
      return { length: 0, substring: text.substring.bind(text), toString: () => text }
    })
  }
}
