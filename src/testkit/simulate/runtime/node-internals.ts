/**
 * Every private field and method of Node that `simulate` uses. `checkNodeInternals` looks for them before the first run,
 * so that a Node which lacks one causes an error that names it instead of a scenario that hangs.
 * docs/internals/architecture.md#native-code says why each is needed.
 */
import { createHook } from 'node:async_hooks'
import { Agent, type AgentOptions, type ClientRequest, ServerResponse } from 'node:http'
import { type AddressInfo, Server } from 'node:net'
import timers from 'node:timers'
import { createDeflate } from 'node:zlib'
import { oldNodeFault } from '../../../io/runtime.ts'
import { nodeProcess } from './node-process.ts'

type Callback = (...args: unknown[]) => void

/** Bun and Deno have their own internals, on which a part of the simulation works. */
export const isNode = !('bun' in process.versions || 'deno' in process.versions)

/**
 * Runs ticks and promises until none is left, and then reports unhandled rejections, as Node does between two timers.
 * @source runNextTicks in lib/internal/process/task_queues.js of Node
 */
export const finishTurn = Reflect.get(nodeProcess, '_tickCallback') as (() => void) | undefined

/**
 * The functions of node:module that some packages replace to hook into Node's module loader. `simulate` reports such
 * a replacement, because the hook has no effect on the modules of a simulated program.
 */
export const loaderHooks = {
  ofClass: ['_load', '_resolveFilename', '_findPath', '_nodeModulePaths'],
  ofPrototype: ['require', 'load', '_compile'],
} as const

/** Returns `require.extensions`. @source lib/internal/modules/cjs/loader.js of Node */
export function extensionsOf(Module: { readonly _extensions: object }): object {
  return Module._extensions
}

/** @source lib/internal/timers.js of Node. Clearing a timer sets its callback to null. */
interface NodeTimeout extends NodeJS.Timeout {
  readonly _onTimeout: Callback
  readonly _timerArgs: unknown[] | undefined
  readonly _idleTimeout: number
  readonly _repeat: number | null
}

interface NodeImmediate extends NodeJS.Immediate {
  readonly _onImmediate: Callback
  readonly _argv: unknown[] | undefined
}

/** What a timer or an immediate is going to call. */
export interface PendingCall {
  readonly callback: Callback
  readonly args: unknown[]
}

export const timeouts = {
  delayMsOf: (timeout: NodeJS.Timeout): number => (timeout as NodeTimeout)._idleTimeout,
  repeats: (timeout: NodeJS.Timeout): boolean => (timeout as NodeTimeout)._repeat !== null,

  /** Returns null if the timeout has been cleared. */
  callOf(timeout: NodeJS.Timeout): PendingCall | null {
    const { _onTimeout: callback, _timerArgs: args = [] } = timeout as NodeTimeout
    return callback == null ? null : { callback, args }
  },

  /** Gives a cleared timeout its call back, without scheduling it. */
  setCall(timeout: NodeJS.Timeout, { callback, args }: PendingCall): void {
    Object.assign(timeout, { _onTimeout: callback, _timerArgs: args })
  },
}

/** Returns null if the immediate has been cleared. */
export function callOfImmediate(immediate: NodeJS.Immediate): PendingCall | null {
  const { _onImmediate: callback, _argv: args = [] } = immediate as NodeImmediate
  return callback == null ? null : { callback, args }
}

/** Methods of prototypes that the simulation replaces. */
export const privateMethods = {
  /** Of `net.Server`: `listen` checks its arguments, and then calls this with the address and the port. */
  bind: '_listen2',
  /** Of `http.ServerResponse`: every response passes through it before its first byte is written. */
  storeHeader: '_storeHeader',
  /** Of `http.Agent`: every request passes through it, unless it brings its own connection. */
  addRequest: 'addRequest',
} as const

export type AddRequest<Options> = (this: NodeAgent, request: ClientRequest, options: Options) => void

/** @source lib/_http_agent.js of Node */
export interface NodeAgent extends Agent {
  readonly options?: AgentOptions
  readonly keepAlive: boolean
}

/** @source lib/net.js of Node */
interface NodeServer extends Server {
  _handle: object | null
  _connections: number
  _emitCloseIfDrained(): void
}

export interface ListeningSocket {
  readonly address: AddressInfo
  close(): void
  setRef(isReferenced: boolean): void
}

/** Takes the place of the operating system below a `net.Server`. */
export class ServerHandle {
  readonly #server: NodeServer
  readonly #handle: object

  /** The server is listening from here on. */
  constructor(server: Server, socket: ListeningSocket) {
    this.#server = server as NodeServer
    this.#handle = {
      getsockname: (out: object) => void Object.assign(out, socket.address),
      close: () => socket.close(),
      ref: () => socket.setRef(true),
      unref: () => socket.setRef(false),
    }
    this.#server._handle = this.#handle
  }

  get isInUse(): boolean {
    return this.#server._handle === this.#handle
  }

  get connections(): number {
    return this.#server._connections
  }

  addConnection(): void {
    this.#server._connections++
  }

  removeConnection(): void {
    this.#server._connections--
    this.#server._emitCloseIfDrained()
  }

  /** Lets the server listen again, without any event. */
  abandon(): void {
    if (this.isInUse) this.#server._handle = null
    if (this.#server._handle === null) this.#server._connections = 0
  }
}

/** Adds a header to a head that has been stored but not sent, unless it has one. @source lib/_http_outgoing.js of Node */
export function addDefaultHeader(response: ServerResponse, name: string, value: string): void {
  const stored = response as ServerResponse & { _header: string }
  if (new RegExp(`^${name}:`, 'im').test(stored._header)) return
  stored._header = `${stored._header.slice(0, -2)}${name}: ${value}\r\n\r\n`
}

/** Frees the native HTTP parser of a socket, if it has one. @source freeParser in lib/_http_common.js of Node */
export function freeParser(socket: object): void {
  const { parser } = socket as { parser?: { remove(): void; close(): void } | null }
  parser?.remove()
  parser?.close()
  Object.assign(socket, { parser: null })
}

/** Where the global object holds the dispatcher of `fetch`. @source lib/global.js of undici */
export const dispatcherKeys = [1, 2].map((version) => Symbol.for(`undici.globalDispatcher.${version}`))

/** @source lib/zlib.js of Node */
interface ZlibHandle {
  init: (...args: unknown[]) => unknown
  write: Callback
  writeSync: Callback
  onerror: Callback
}

/**
 * Makes a new handle of node:zlib block instead of using the thread pool, while `isBlocking` holds.
 * @param defer gets the function that reports the result of a write
 */
export function blockZlib(
  resource: object,
  isBlocking: () => boolean,
  defer: (report: () => void) => void,
): void {
  const handle = resource as ZlibHandle
  const { init, write } = handle
  let onWritten: Callback
  handle.init = (...args) => {
    onWritten = args.find((arg) => typeof arg === 'function') as Callback
    return init.apply(handle, args)
  }
  handle.write = (...args) => {
    if (!isBlocking()) return write.apply(handle, args)
    const { onerror } = handle
    let report = (): void => onWritten.call(handle)
    handle.onerror = (...details) => {
      report = () => onerror.apply(handle, details)
    }
    handle.writeSync(...args)
    handle.onerror = onerror
    defer(report)
  }
}

const { setTimeout, setImmediate, clearTimeout, clearImmediate } = timers
let isChecked = false

/** @throws Error that names what this version of Node lacks */
export function checkNodeInternals(): void {
  if (isChecked || !isNode) return
  if (oldNodeFault !== null) throw new Error(oldNodeFault)
  const missing = missingInternals()
  if (missing.length > 0)
    throw new Error(
      `simulate does not work on Node ${nodeProcess.version}, which lacks ${missing.join(', ')}. ` +
        'Upgrade lograft, or use an earlier version of Node.',
    )
  isChecked = true
}

export function missingInternals(): string[] {
  const timeout = setTimeout(() => {}, 1)
  const immediate = setImmediate(() => {})
  let zlibHandle: object = {}
  const init = (_id: number, type: string, _trigger: number, resource: object): void => {
    if (type === 'ZLIB') zlibHandle = resource
  }
  const hook = createHook({ init }).enable()
  const deflate = createDeflate()
  hook.disable()
  const expected: readonly (readonly [string, object, ...string[]])[] = [
    ['process', nodeProcess, '_tickCallback'],
    ['Timeout', timeout, '_onTimeout', '_timerArgs', '_idleTimeout', '_repeat'],
    ['Immediate', immediate, '_onImmediate', '_argv'],
    ['net.Server', new Server(), privateMethods.bind, '_handle', '_connections', '_emitCloseIfDrained'],
    ['http.ServerResponse', new ServerResponse({} as never), privateMethods.storeHeader, '_header'],
    ['http.Agent', new Agent(), privateMethods.addRequest, 'options', 'keepAlive'],
    ['Zlib', zlibHandle, 'init', 'write', 'writeSync', 'onerror'],
  ]
  const missing = expected.flatMap(([name, owner, ...keys]) =>
    keys.filter((key) => !(key in owner)).map((key) => `${name}.${key}`),
  )
  clearTimeout(timeout)
  clearImmediate(immediate)
  deflate.close()
  return missing
}
