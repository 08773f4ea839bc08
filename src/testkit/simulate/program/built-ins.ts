/** Node's own modules as a program sees them. They exist once, so what a life leaves in them has to be removed. */
import type asyncHooks from 'node:async_hooks'
import type { EventEmitter } from 'node:events'
import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import type workerThreads from 'node:worker_threads'
import { nodeProcess } from '../runtime/node-process.ts'
import type { Overrides } from '../runtime/overrides.ts'
import type { SimulatedProcess } from '../runtime/processes.ts'
import { createBlockingFs } from './blocking-fs.ts'

const realModule = (name: string): object =>
  nodeProcess.getBuiltinModule?.(`node:${name}`) ?? createRequire(nodeProcess.execPath)(`node:${name}`)

/** Undoes the patches of a run's programs when it ends, such as those of a logger or of instrumentation. */
export class SharedBuiltIns {
  readonly #overrides: Overrides
  readonly #preserved = new Set<object>()

  constructor(overrides: Overrides) {
    this.#overrides = overrides
    for (const owner of [console, Error]) this.preserve(owner)
    for (const stream of [process.stdout, process.stderr]) this.#preserveListeners(stream)
    const directory = nodeProcess.cwd()
    overrides.onRestore(() => {
      // A worker thread has no `chdir`.
      if (nodeProcess.cwd() !== directory) nodeProcess.chdir(directory)
    })
  }

  preserve(owner: object): void {
    if (!this.#preserved.has(owner)) this.#overrides.preserve(owner)
    this.#preserved.add(owner)
  }

  #preserveListeners(emitter: EventEmitter): void {
    const listenersOf = () =>
      emitter
        .eventNames()
        .flatMap((event) => emitter.rawListeners(event).map((listener) => ({ event, listener })))
    const earlier = new Set(listenersOf().map(({ listener }) => listener))
    this.#overrides.onRestore(() => {
      for (const { event, listener } of listenersOf())
        if (!earlier.has(listener)) emitter.off(event, listener as () => void)
    })
  }
}

export class BuiltIns {
  readonly #shared: SharedBuiltIns
  readonly #life: SimulatedProcess
  readonly #createRequire: (file: string) => unknown
  readonly #loaded = new Map<string, object>()

  constructor(
    shared: SharedBuiltIns,
    life: SimulatedProcess,
    process: NodeJS.Process,
    createRequire: (file: string) => unknown,
  ) {
    this.#shared = shared
    this.#life = life
    this.#createRequire = createRequire
    this.#loaded.set('process', process)
  }

  /** @param name without `node:` */
  get(name: string): object {
    const loaded = this.#loaded.get(name) ?? this.#load(name)
    this.#loaded.set(name, loaded)
    return loaded
  }

  #load(name: string): object {
    const real = realModule(name)
    switch (name) {
      case 'fs':
        return createBlockingFs()
      case 'fs/promises':
        return Reflect.get(this.get('fs'), 'promises')
      case 'module':
        return this.#module(real as new () => object)
      case 'async_hooks':
        return this.#asyncHooks(real as typeof asyncHooks)
      case 'worker_threads':
        return this.#workerThreads(real as typeof workerThreads)
      default:
        if (this.#life.isAlive) this.#shared.preserve(real)
        return real
    }
  }

  /** Hooks for Node's loader would not see the program's modules, and would outlive it. */
  #module(RealModule: new () => object): object {
    class Module extends RealModule {}
    const tables = Object.entries(RealModule).map(([key, value]) => [
      key,
      typeof value === 'object' && !Array.isArray(value) ? { ...value } : value,
    ])
    return Object.assign(Module, Object.fromEntries(tables), {
      Module,
      createRequire: (from: string | URL) =>
        this.#createRequire(String(from).startsWith('file:') ? fileURLToPath(String(from)) : String(from)),
      register: () => {},
      registerHooks: () => ({ deregister: () => {} }),
    })
  }

  /** An enabled hook or storage would slow down every promise of all later lives. */
  #asyncHooks(real: typeof asyncHooks): object {
    const life = this.#life
    class AsyncLocalStorage<T> extends real.AsyncLocalStorage<T> {
      constructor(...args: []) {
        super(...args)
        life.onEnd(() => this.disable())
      }
    }
    const createHook: typeof real.createHook = (callbacks) => {
      const hook = real.createHook(callbacks)
      life.onEnd(() => hook.disable())
      return hook
    }
    return { ...real, AsyncLocalStorage, createHook }
  }

  /** A library's thread, such as that of a logger's transport, ends with its process. */
  #workerThreads(real: typeof workerThreads): object {
    const life = this.#life
    class Worker extends real.Worker {
      constructor(...args: ConstructorParameters<typeof real.Worker>) {
        super(...args)
        life.onEnd(() => {
          for (const event of ['message', 'error', 'exit']) this.removeAllListeners(event)
          void this.on('error', () => {}).terminate()
        })
      }
    }
    // The test runner may be in a thread, but the program is not.
    return { ...real, Worker, isMainThread: true, parentPort: null, workerData: null }
  }
}
