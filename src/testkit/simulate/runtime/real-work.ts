/** Notices when code in a simulation starts something that only the real event loop can complete. */
import { createHook, executionAsyncResource } from 'node:async_hooks'
import { Socket as UdpSocket } from 'node:dgram'
import { Socket } from 'node:net'
import {
  callerFrames,
  captureStack,
  framesOf,
  isApplicationFrame,
  isNodeFrame,
  isRuntimeFrame,
} from './call-stack.ts'
import type { Overrides } from './overrides.ts'
import { processStorage } from './processes.ts'

export interface RealWork {
  /** What was started and where, as a phrase. */
  readonly description: string
  /** What to do instead, as a sentence. */
  readonly advice: string
  /** Whether the scenario must depend on it. A library may start a write that nobody waits for, as loggers do. */
  readonly isCertain: boolean
}

interface Kind {
  readonly name: string
  readonly advice: string
  /** Who has to start it for it to fail the seed. */
  readonly certainFor: 'anybody' | 'application' | 'nobody'
}

const useFakes = 'Replace it by a fake in memory.'
const importFirst = 'Import lograft/testing before the module that saves this function of node:crypto.'
const fileIo: Kind = {
  name: 'real file I/O',
  advice:
    'Use the synchronous functions, or a fake in memory. If a library reads files, load them before the ' +
    'simulation and give it their contents.',
  certainFor: 'application',
}
const connection: Kind = {
  name: 'a real network connection',
  advice:
    "A simulation serves lograft's client and lograft-kafkajs, if they are created inside the scenario, and " +
    'connections to servers that are listening in it. Start such a server first, as createDatabase does for ' +
    'PostgreSQL, or use fakes in memory.',
  certainFor: 'anybody',
}
export const unservedRequest: Kind = {
  name: connection.name,
  advice:
    'No server of the simulation has listened at that address. Start one in the scenario with listen(port, host), ' +
    'or use fakes in memory. The schema registry is at cluster.brokers[i].http, and on port 8081 of any host.',
  certainFor: 'anybody',
}
export const localServer: Kind = {
  name: 'a server on a Unix socket or a file descriptor',
  advice: 'Listen on a port.',
  certainFor: 'anybody',
}
export const openConnection: Kind = {
  name: 'a write to a real connection',
  advice: `It was opened before the run, and has now been closed. ${connection.advice}`,
  certainFor: 'anybody',
}
const lookup: Kind = { name: 'a real DNS lookup', advice: useFakes, certainFor: 'application' }
/** Node's throttle reads the time of libuv, which nothing can replace. */
export const throttleTimer: Kind = {
  name: 'a wait of util.throttle on the real clock',
  advice: 'Use a throttle that reads Date.now() or performance.now().',
  certainFor: 'anybody',
}
export const runnerTimer: Kind = { name: 'a timer of the test runner', advice: '', certainFor: 'nobody' }

/** By the type of Node's asynchronous resource. */
const kinds: Readonly<Record<string, Kind>> = {
  FSREQCALLBACK: fileIo,
  FSREQPROMISE: fileIo,
  TCPWRAP: connection,
  UDPWRAP: connection,
  TCPSERVERWRAP: connection,
  GETADDRINFOREQWRAP: lookup,
  QUERYWRAP: lookup,
  PROCESSWRAP: { name: 'a child process', advice: useFakes, certainFor: 'application' },
  WORKER: { name: 'a worker thread', advice: useFakes, certainFor: 'application' },
  RANDOMBYTESREQUEST: {
    name: 'real randomness',
    advice: importFirst,
    certainFor: 'application',
  },
}

/** lograft-kafkajs is installed under the same name, and has no such directory. */
const kafkajsSockets = /kafkajs[\\/]src[\\/]network[\\/]/
const installDropIn =
  'The original kafkajs cannot be simulated. Install the drop-in replacement, which needs no change to your code: ' +
  'see lograft-kafkajs in docs/kafkajs.md'

const framesMax = 100
const keptMax = 5

/** Libraries often connect from a tick or a timer, when the application is no longer on the stack. */
const deferrals = ['TickObject', 'VirtualTimer']
const deferredAt = new WeakMap<object, Error>()
const deferralFramesMax = 24

export class RealWorkWatch {
  /** The first few, and the first that is certain. */
  readonly found: RealWork[] = []
  #isIgnoring = false

  get certain(): RealWork | undefined {
    return this.found.find(({ isCertain }) => isCertain)
  }

  install(overrides: Overrides): void {
    const init = (_id: number, type: string, _trigger: number, resource: object): void => {
      if (deferrals.includes(type) && processStorage.getStore() !== undefined)
        deferredAt.set(resource, captureStack(deferralFramesMax))
      const kind = kinds[type]
      if (kind !== undefined) this.note(kind, init)
    }
    const hook = createHook({ init }).enable()
    overrides.onRestore(() => hook.disable())

    // The socket is left unconnected. Otherwise the application would keep using a real service after the seed has ended.
    const note = this.note.bind(this)
    overrides.set(Socket.prototype, 'connect', function connect(this: Socket, ...args: unknown[]) {
      note(connection, connect, destinationOf(args))
      return leaveUnconnected(this)
    })

    // Creating a UDP socket fails the seed, but the application keeps running until the current turn ends. Its calls to
    // `bind` and `send` are ignored meanwhile, so that nothing reaches the real network.
    const isFailing = (): boolean => this.certain !== undefined && processStorage.getStore() !== undefined
    for (const name of ['bind', 'send']) {
      const real = Reflect.get(UdpSocket.prototype, name) as (...args: unknown[]) => unknown
      overrides.set(UdpSocket.prototype, name, function (this: UdpSocket, ...args: unknown[]) {
        return isFailing() ? this : real.apply(this, args)
      })
    }
  }

  /** @param callee the function that the work has reached; its callers are searched for the origin */
  note(kind: Kind, callee: (...args: never[]) => unknown, destination = ''): void {
    if (this.#isIgnoring || this.certain !== undefined) return
    const work = realWorkOf(kind, callee, destination)
    if (work !== null) this.add(work)
  }

  /** For real work of the simulation itself that cannot change a run. */
  ignoring<T>(work: () => T): T {
    const wasIgnoring = this.#isIgnoring
    this.#isIgnoring = true
    try {
      return work()
    } finally {
      this.#isIgnoring = wasIgnoring
    }
  }

  add(work: RealWork): void {
    const isNew = !this.found.some(({ description }) => description === work.description)
    if (work.isCertain || (isNew && this.found.length < keptMax)) this.found.push(work)
  }
}

/** Describes what the callers of `callee` are starting. Returns null for the output of `console`. */
export function realWorkOf(
  kind: Kind,
  callee: (...args: never[]) => unknown,
  destination: string,
): RealWork | null {
  const frames = scenarioFrames(callerFrames(callee, framesMax))
  if (frames.some((frame) => frame.includes('node:internal/console'))) return null
  const nearest = frames.find((frame) => !isNodeFrame(frame))
  const isCertain =
    kind.certainFor === 'anybody' ||
    (kind.certainFor === 'application' && nearest !== undefined && isApplicationFrame(nearest))
  const earlier = scenarioFrames(framesOf(deferredAt.get(executionAsyncResource())?.stack ?? ''))
  const origin = [...frames, ...earlier].find(isApplicationFrame) ?? nearest ?? 'in Node itself'
  const advice = frames.some((frame) => kafkajsSockets.test(frame)) ? installDropIn : kind.advice
  return { description: `${kind.name} ${origin}${destination}`, advice, isCertain }
}

/** Leaves out the simulation's wrappers, and the callers of the clock, which lead to the call of `simulate`. */
function scenarioFrames(frames: readonly string[]): string[] {
  const clock = frames.findIndex((frame) => frame.includes('VirtualClock.advance'))
  return frames.slice(0, clock < 0 ? undefined : clock).filter((frame) => !isRuntimeFrame(frame))
}

/** Replaces `connect` without connecting, so that the socket buffers its writes and sends nothing. */
export function leaveUnconnected(socket: Socket): Socket {
  return Object.assign(socket, { connecting: true })
}

/** `net.connect` passes its arguments to `Socket.connect` as one list, with the options first. */
export function destinationOf(args: readonly unknown[]): string {
  const [first, second] = args.flat()
  const target = typeof first === 'object' ? first : { port: first, host: second }
  const { host, port, path } = (target ?? {}) as { host?: unknown; port?: number | string; path?: string }
  return `, to ${path || `${typeof host === 'string' ? host : 'localhost'}:${port}`}`
}
