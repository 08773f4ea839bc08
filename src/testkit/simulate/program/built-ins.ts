/** Node's own modules as a program sees them. They exist once, so what a life leaves in them has to be removed. */
import type asyncHooks from 'node:async_hooks'
import type { EventEmitter } from 'node:events'
import { createRequire } from 'node:module'
import type workerThreads from 'node:worker_threads'
import { nodeProcess } from '../runtime/node-process.ts'
import type { Overrides } from '../runtime/overrides.ts'
import { ProcessExited, processStorage, type SimulatedProcess } from '../runtime/processes.ts'
import { childProcessIn, pathIn, realDirectory, sqliteIn } from '../runtime/working-directory.ts'
import { createBlockingFs } from './blocking-fs.ts'
import type { Differences } from './differences.ts'
import { createModuleClass, type Loader, type ModuleClass } from './module-class.ts'

const realModule = (name: string): object =>
  nodeProcess.getBuiltinModule?.(`node:${name}`) ?? createRequire(nodeProcess.execPath)(`node:${name}`)

/**
 * Copies a module's exports without calling getters, because some getters load modules or print deprecation warnings.
 */
function copyExports(module: object, target: object): object {
  for (const name of Object.keys(module)) {
    const { value, get } = Object.getOwnPropertyDescriptor(module, name) as PropertyDescriptor
    const copy = get === undefined ? { value } : { get: () => Reflect.get(module, name) }
    Object.defineProperty(target, name, { ...copy, enumerable: true, configurable: true })
  }
  return target
}

type Properties = Readonly<Record<string, PropertyDescriptor>>

const propertiesOf = (owner: object): Properties => Object.getOwnPropertyDescriptors(owner)

/** A former getter does not count as replaced, because Node turns its lazy exports into values at their first use. */
function isPatch({ value }: PropertyDescriptor, original: PropertyDescriptor | undefined): boolean {
  return typeof value === 'function' && original?.get === undefined && original?.value !== value
}

const languageClasses = [Object, Function, Array, String, Number, BigInt, Date, Promise, Error]

/** Undoes the patches of a run's programs when it ends, such as those of a logger or of instrumentation. */
export class SharedBuiltIns {
  readonly #overrides: Overrides
  /** The original properties of each built-in object, for detecting patches. */
  readonly #originals = new Map<object, { readonly name: string; readonly properties: Properties }>()

  constructor(overrides: Overrides) {
    this.#overrides = overrides
    this.preserve(console, 'console')
    overrides.preserve(Error)
    for (const { name, prototype } of languageClasses) this.#remember(prototype, `${name}.prototype`)
    for (const stream of [process.stdout, process.stderr]) this.#preserveListeners(stream)
    this.#muteEndedProcesses()
    const directory = realDirectory()
    overrides.onRestore(() => {
      // A worker thread has no `chdir`.
      if (realDirectory() !== directory) nodeProcess.chdir(directory)
    })
  }

  preserve(owner: object, name: string): void {
    if (this.#originals.has(owner)) return
    this.#overrides.preserve(owner)
    this.#remember(owner, name)
  }

  /**
   * The names of the built-in functions that a program has added or replaced. In Node, a restart
   * would undo these patches.
   */
  get patches(): string[] {
    return [...this.#originals].flatMap(([owner, { name, properties }]) =>
      Object.entries(propertiesOf(owner)).flatMap(([key, property]) =>
        isPatch(property, properties[key]) ? `${name}.${key}` : [],
      ),
    )
  }

  #remember(owner: object, name: string): void {
    this.#originals.set(owner, { name, properties: propertiesOf(owner) })
  }

  /**
   * Discards the output of ended processes. The simulated `process.exit` throws, and a command-line tool would catch
   * and print that exception.
   */
  #muteEndedProcesses(): void {
    for (const stream of [process.stdout, process.stderr]) {
      const write = Reflect.get(stream, 'write') as (...args: unknown[]) => boolean
      this.#overrides.set(stream, 'write', (...args: unknown[]) => {
        const life = processStorage.getStore()
        return (life?.isAlive === false && life.scenario.isAlive) || write.apply(stream, args)
      })
    }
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

export interface BuiltInsOptions {
  readonly shared: SharedBuiltIns
  readonly life: SimulatedProcess
  readonly process: NodeJS.Process
  readonly differences: Differences
  loader(this: void): Loader
}

export class BuiltIns {
  readonly #options: BuiltInsOptions
  readonly #life: SimulatedProcess
  readonly #loaded = new Map<string, object>()
  /** A copy of each built-in module's named exports. As in Node, patching the module does not change the copy. */
  readonly #exports = new Map<string, object>()

  constructor(options: BuiltInsOptions) {
    this.#options = options
    this.#life = options.life
  }

  get Module(): ModuleClass {
    return this.get('module') as ModuleClass
  }

  /** @param name without `node:` */
  get(name: string): object {
    const known = this.#loaded.get(name)
    if (known !== undefined) return known
    const loaded = this.#load(name)
    this.#loaded.set(name, loaded)
    this.#exports.set(name, copyExports(loaded, Object.create(null)))
    return loaded
  }

  exportsOf(name: string): object {
    this.get(name)
    return this.#exports.get(name) as object
  }

  #load(name: string): object {
    const real = realModule(name)
    const { shared, process, differences, loader } = this.#options
    switch (name) {
      case 'process':
        return process
      case 'fs':
        return createBlockingFs({
          pathOf: (path) => {
            // A process that has exited gets here only if it caught the exception of `process.exit`. Deny it file
            // access.
            if (!this.#life.isAlive) throw new ProcessExited('the simulated process has ended')
            return pathIn(process.cwd(), path)
          },
          onWatch: (name) => differences.report('file watcher', `fs.${name} never reports a change.`),
        })
      case 'fs/promises':
        return Reflect.get(this.get('fs'), 'promises')
      case 'module':
        return createModuleClass(real as new () => object, {
          loader,
          syncBuiltinESMExports: () => {
            for (const [one, exported] of this.#exports) copyExports(this.get(one), exported)
          },
          onHook: (detail) => differences.report('loader hook', detail),
        })
      case 'child_process':
        return childProcessIn(real, () => process.cwd())
      case 'sqlite':
        return sqliteIn(real, () => process.cwd())
      case 'async_hooks':
        return this.#asyncHooks(real as typeof asyncHooks)
      case 'worker_threads':
        return this.#workerThreads(real as typeof workerThreads)
      default:
        if (this.#life.isAlive) shared.preserve(real, name)
        return real
    }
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
