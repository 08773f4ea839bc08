/**
 * Completes the computations that Node runs on its thread pool, whose results only the event loop could deliver. They
 * block instead, and call back from an immediate of the current process.
 */
import { createHook } from 'node:async_hooks'
import crypto from 'node:crypto'
import timers from 'node:timers'
import { callSubtle } from './crypto/blocking-subtle.ts'
import { blockZlib } from './node-internals.ts'
import { intercept, type Overrides } from './overrides.ts'
import type { RealWorkWatch } from './real-work.ts'

type Callable = (this: never, ...args: never[]) => unknown
type Callback = (...args: unknown[]) => void

interface BlockingWebAssembly {
  readonly Module: new (bytes: unknown, options: unknown) => object
  readonly Instance: new (module: object, imports: unknown) => object
}

const { setImmediate } = timers

/** Each has a twin whose name ends in Sync, or blocks when it gets no callback. */
const computations = [
  'pbkdf2',
  'scrypt',
  'hkdf',
  'argon2',
  'sign',
  'verify',
  'checkPrime',
  'generateKey',
  'generateKeyPair',
  'generatePrime',
]
  .filter((name) => name in crypto)
  .map((name) => ({ name, interceptor: intercept(crypto, name) }))

export function installThreadPool(overrides: Overrides, watch: RealWorkWatch): void {
  for (const { name, interceptor } of computations) {
    const blocking: Callable = Reflect.get(crypto, `${name}Sync`) ?? interceptor.original
    const resultsOf = name === 'generateKeyPair' ? keysOf : undefined
    overrides.redirect(interceptor, withCallback(blocking, interceptor.original, resultsOf))
  }
  installSubtle(overrides, watch)
  installZlib(overrides)
  installWebAssembly(overrides)
}

function keysOf(pair: unknown): unknown[] {
  const { publicKey, privateKey } = pair as Record<string, unknown>
  return [publicKey, privateKey]
}

/**
 * Returns the form of `blocking` that takes a callback. As in Node, an invalid argument is thrown.
 * @param otherwise gets the calls that have no callback
 */
export function withCallback(
  blocking: Callable,
  otherwise: Callable,
  resultsOf = (result: unknown) => [result],
): Callable {
  return (...args: unknown[]) => {
    const callback = args.at(-1) as Callback
    if (typeof callback !== 'function') return Reflect.apply(otherwise, undefined, args)
    try {
      setImmediate(callback, null, ...resultsOf(Reflect.apply(blocking, undefined, args.slice(0, -1))))
    } catch (error) {
      if (['TypeError', 'RangeError'].includes((error as Error).name)) throw error
      setImmediate(callback, error)
    }
    return undefined
  }
}

function installSubtle(overrides: Overrides, watch: RealWorkWatch): void {
  const prototype: object = Object.getPrototypeOf(crypto.webcrypto.subtle)
  for (const method of Object.keys(prototype)) {
    overrides.set(prototype, method, async (...args: unknown[]) => {
      const result = watch.ignoring(() => callSubtle(method, args))
      await new Promise((resolve) => setImmediate(resolve))
      return result
    })
  }
}

/** Every function and stream of node:zlib writes to a handle, so it does not matter when code has obtained them. */
function installZlib(overrides: Overrides): void {
  let isRunning = true
  const init = (_id: number, type: string, _trigger: number, resource: object): void => {
    if (type === 'ZLIB') blockZlib(resource, () => isRunning, setImmediate)
  }
  const hook = createHook({ init }).enable()
  overrides.onRestore(() => {
    isRunning = false
    hook.disable()
  })
}

/** These use no immediate: libraries compile once and keep the promise, which a crash must not leave pending. */
function installWebAssembly(overrides: Overrides): void {
  const { WebAssembly: wasm } = globalThis as { readonly WebAssembly?: BlockingWebAssembly }
  if (wasm === undefined) return
  overrides.set(wasm, 'compile', async (bytes: unknown, options: unknown) => new wasm.Module(bytes, options))
  overrides.set(wasm, 'instantiate', async (source: unknown, imports: unknown, options: unknown) => {
    if (source instanceof wasm.Module) return new wasm.Instance(source, imports)
    const module = new wasm.Module(source, options)
    // As in V8, the caller continues before the imports are read and the start function runs.
    await Promise.resolve()
    return { module, instance: new wasm.Instance(module, imports) }
  })
}
