/**
 * A failed seed often waits for something real, such as a file. That completes when the event loop turns again,
 * and the application would then go on with the real broker and database at its hard-coded addresses.
 */
import { Server, Socket } from 'node:net'
import { transportKey } from '../../../../client/base/transport.ts'
import { processStorage } from './processes.ts'
import { leaveUnconnected } from './real-work.ts'

let isConfining = false

/** Called after each run. From the first failure on, the code of an ended process can neither connect nor listen. */
export function confineLeftovers(hasFailed: boolean): void {
  if (isConfining) return
  if (hasFailed) confine()
  // An enabled storage slows down all promises of the test process.
  else processStorage.disable()
}

function confine(): void {
  isConfining = true
  Object.defineProperty(globalThis, transportKey, {
    get: () => processStorage.getStore()?.transport,
    configurable: true,
  })
  const realConnect = Reflect.get(Socket.prototype, 'connect') as (...args: unknown[]) => Socket
  Socket.prototype.connect = function connect(this: Socket, ...args: unknown[]) {
    return processStorage.getStore() === undefined ? realConnect.apply(this, args) : leaveUnconnected(this)
  }
  const realListen = Reflect.get(Server.prototype, '_listen2') as (...args: unknown[]) => void
  Reflect.set(Server.prototype, '_listen2', function listen(this: Server, ...args: unknown[]) {
    if (processStorage.getStore() === undefined) realListen.apply(this, args)
  })
}
