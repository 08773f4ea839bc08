/** Makes the global sources of time and randomness follow a simulation. */
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { defaultTransportKey, type Transport } from '../../client/base/transport.ts'
import type { Clock, Random } from '../io/world.ts'

/**
 * Returns the function that restores the globals. Nothing but the simulation may run until then.
 * @param newTransport is called for each `Client` that is created without a transport
 */
export function replaceGlobals(clock: Clock, random: Random, newTransport: () => Transport): () => void {
  const randomUUID = (): string => uuidOf(random.bytes(16))
  const restores = [
    replace(globalThis, 'Date', virtualDate(clock)),
    replace(performance, 'now', () => clock.monotonic()),
    replace(Math, 'random', () => random.float()),
    replace(crypto, 'randomUUID', randomUUID),
    replace(crypto.webcrypto, 'randomUUID', randomUUID),
    replace(globalThis, defaultTransportKey, newTransport),
  ]
  syncBuiltinESMExports()
  return () => {
    for (const restore of restores) restore()
    syncBuiltinESMExports()
  }
}

function replace(owner: object, key: PropertyKey, value: unknown): () => void {
  const original = Object.getOwnPropertyDescriptor(owner, key)
  const enumerable = original?.enumerable ?? false
  Object.defineProperty(owner, key, { value, enumerable, configurable: true, writable: true })
  return () => {
    if (original === undefined) Reflect.deleteProperty(owner, key)
    else Object.defineProperty(owner, key, original)
  }
}

/** A proxy, so that dates from before and after the simulation are instances of the same class. */
function virtualDate(clock: Clock): DateConstructor {
  const now = (): number => clock.now()
  return new Proxy(Date, {
    get: (real, key) => (key === 'now' ? now : Reflect.get(real, key)),
    apply: (real) => new real(now()).toString(),
    construct: (real, args, subclass) => Reflect.construct(real, args.length > 0 ? args : [now()], subclass),
  })
}

/** @source RFC 9562, section 5.4 */
function uuidOf(bytes: Buffer): string {
  bytes.writeUInt8((bytes.readUInt8(6) & 0x0f) | 0x40, 6)
  bytes.writeUInt8((bytes.readUInt8(8) & 0x3f) | 0x80, 8)
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}
