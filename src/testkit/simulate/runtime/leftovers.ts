/**
 * A failed seed often waits for something real, such as a file. That completes when the event loop turns again,
 * and the application would then go on with the real broker and database at its hard-coded addresses.
 */
import { Agent } from 'node:http'
import { Server, Socket } from 'node:net'
import { transportKey } from '../../../../client/internal.ts'
import { globalFetch } from './http/clients.ts'
import { privateMethods } from './node-internals.ts'
import { processStorage } from './processes.ts'
import { leaveUnconnected } from './real-work.ts'

let isConfining = false

const isLeftover = (): boolean => processStorage.getStore()?.isAlive === false

/**
 * Called after each run. From the first failure on, the code of an ended process cannot connect, listen, or send an
 * HTTP request, for which a pool might have an open connection.
 */
export function confineLeftovers(hasFailed: boolean): void {
  if (hasFailed && !isConfining) confine()
  // Each run clears the substitute.
  if (isConfining) globalFetch.substitute = confinedFetch
  // An enabled storage slows down all promises of the test process.
  else processStorage.disable()
}

function confine(): void {
  isConfining = true
  Object.defineProperty(globalThis, transportKey, {
    get: () => processStorage.getStore()?.transport,
    configurable: true,
  })
  replaceForLeftovers(Socket.prototype, 'connect', leaveUnconnected)
  replaceForLeftovers(Server.prototype, privateMethods.bind, () => {})
  replaceForLeftovers(Agent.prototype, privateMethods.addRequest, () => {})
}

function confinedFetch(...args: unknown[]): unknown {
  return isLeftover() ? new Promise(() => {}) : Reflect.apply(globalFetch.original, globalThis, args)
}

function replaceForLeftovers<T extends object>(
  prototype: T,
  method: string,
  instead: (self: T) => unknown,
): void {
  const real = Reflect.get(prototype, method) as (...args: unknown[]) => unknown
  Reflect.set(prototype, method, function (this: T, ...args: unknown[]) {
    return isLeftover() ? instead(this) : real.apply(this, args)
  })
}
