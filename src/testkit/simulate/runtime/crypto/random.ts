/** Makes `Math.random` and the random numbers of node:crypto and Web Crypto follow the seed. */
import crypto from 'node:crypto'
import type { Random } from '../../../../io/world.ts'
import { callingPackage } from '../call-stack.ts'
import { type Interceptor, intercept, type Overrides } from '../overrides.ts'
import type { Processes } from '../processes.ts'
import type { RealWorkWatch } from '../real-work.ts'
import { withCallback } from '../thread-pool.ts'
import { expiringPools, NanoidStreams } from './id-pools.ts'

type Fillable = ArrayBufferLike | (ArrayBufferView & { readonly BYTES_PER_ELEMENT?: number })

const mathRandom = intercept(Math, 'random')
const nodeUuid = intercept(crypto, 'randomUUID')
const webUuid = intercept(crypto.webcrypto, 'randomUUID')
const nodeUuidV7 = 'randomUUIDv7' in crypto ? intercept(crypto, 'randomUUIDv7') : null
const randomBytes = intercept(crypto, 'randomBytes')
const randomInt = intercept(crypto, 'randomInt')
const randomFill = intercept(crypto, 'randomFill')
const randomFillSync = intercept(crypto, 'randomFillSync', expiringPools)
const getRandomValues = intercept(crypto.webcrypto, 'getRandomValues', expiringPools)

/**
 * Each package draws from a stream of its own. Some keep a pool of random numbers from one seed to the next, as the id
 * generator of NestJS does, or draw when they are first loaded. That must not shift the numbers of the application.
 */
export function installRandomness(overrides: Overrides, processes: Processes, watch: RealWorkWatch): void {
  const nanoid = new NanoidStreams(overrides, processes.world.random)
  const streamOf = ({ wrapper }: Interceptor): Random => {
    const name = callingPackage(wrapper)
    return name === 'nanoid' && wrapper === getRandomValues.wrapper
      ? nanoid.current()
      : processes.current.random(`package ${name}`)
  }
  overrides.redirect(mathRandom, () => streamOf(mathRandom).float())
  overrides.set(Math, 'random', mathRandom.wrapper)
  for (const [owner, uuid] of [
    [crypto, nodeUuid],
    [crypto.webcrypto, webUuid],
  ] as const) {
    overrides.redirect(uuid, () => uuidOf(4, streamOf(uuid).bytes(16)))
    overrides.set(owner, 'randomUUID', uuid.wrapper)
  }
  if (nodeUuidV7 !== null)
    overrides.redirect(nodeUuidV7, () => {
      const bytes = streamOf(nodeUuidV7).bytes(16)
      bytes.writeUIntBE(Date.now(), 0, 6)
      return uuidOf(7, bytes)
    })

  /** The real function checks the arguments, and its result is then overwritten. */
  const real = ({ original }: Interceptor, ...args: unknown[]): Fillable =>
    watch.ignoring(() => Reflect.apply(original, crypto.webcrypto, args))
  const filling = (called: Interceptor) => (target: Fillable, offset?: number, size?: number) =>
    fill(streamOf(called), real(randomFillSync, target, offset, size), offset, size)
  const bytes = (size: number): Fillable => fill(streamOf(randomBytes), real(randomBytes, size))
  const integer = (first: number, second?: number): number => {
    real(randomInt, first, second)
    const [min, max] = second === undefined ? [0, first] : [first, second]
    return min + Number(streamOf(randomInt).bytes(8).readBigUInt64BE() % BigInt(max - min))
  }
  overrides.redirect(randomBytes, withCallback(bytes, bytes))
  for (const alias of ['pseudoRandomBytes', 'prng', 'rng']) overrides.set(crypto, alias, randomBytes.wrapper)
  overrides.redirect(randomInt, withCallback(integer, integer))
  overrides.redirect(randomFill, withCallback(filling(randomFill), randomFill.original))
  overrides.redirect(randomFillSync, filling(randomFillSync))
  overrides.redirect(getRandomValues, (target: Fillable) =>
    fill(streamOf(getRandomValues), real(getRandomValues, target)),
  )
}

/** The offset and the size count elements. */
function fill(random: Random, target: Fillable, offset = 0, size = Infinity): Fillable {
  const view = ArrayBuffer.isView(target) ? target : new Uint8Array(target)
  const unit = view.BYTES_PER_ELEMENT ?? 1
  const all = new Uint8Array(view.buffer, view.byteOffset, view.byteLength)
  const range = all.subarray(offset * unit, (offset + size) * unit)
  range.set(random.bytes(range.length))
  return target
}

/** @source RFC 9562, sections 5.4 and 5.7 */
function uuidOf(version: 4 | 7, bytes: Buffer): string {
  bytes.writeUInt8((bytes.readUInt8(6) & 0x0f) | (version << 4), 6)
  bytes.writeUInt8((bytes.readUInt8(8) & 0x3f) | 0x80, 8)
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}
