/**
 * Gives each life of a program its own `globalThis`. Libraries keep registries there, such as TypeORM's entities, and
 * applications keep their clients there; a new life must not find those of an earlier one.
 */
import { processObjects } from '../runtime/node-process.ts'
import type { Overrides } from '../runtime/overrides.ts'
import { processStorage, type SimulatedProcess } from '../runtime/processes.ts'

type Variables = Record<PropertyKey, unknown>

export class Globals {
  readonly testEnvironment = process.env
  readonly #overrides: Overrides
  readonly #lives = new WeakMap<
    SimulatedProcess,
    { variables: Variables; process: NodeJS.Process; cwd(): string }
  >()
  /** The names that programs have assigned, and whether the real global object had them before. */
  readonly #assigned = new Map<PropertyKey, boolean>()

  constructor(overrides: Overrides) {
    this.#overrides = overrides
    // Modules that all lives share, such as lograft's client, read the environment from the test's `process`.
    for (const owner of processObjects) {
      let { env } = owner
      // Override `cwd` on the real `process` too, because `path.resolve` calls it.
      const cwd = owner.cwd.bind(owner)
      overrides.set(owner, 'cwd', () => this.#current()?.cwd() ?? cwd())
      overrides.define(owner, 'env', {
        get: () => this.#current()?.process.env ?? env,
        set: (replacement: NodeJS.ProcessEnv) => {
          env = replacement
        },
      })
    }
  }

  /** Returns an object that reads the real global object, and keeps what is written to it. */
  create(life: SimulatedProcess, process: NodeJS.Process): object {
    const variables: Variables = Object.create(null)
    const isInherited = (key: PropertyKey): boolean =>
      !(key in variables) && (this.#assigned.get(key) ?? key in globalThis)
    const global = new Proxy(variables, {
      get: (_, key) => Reflect.get(isInherited(key) ? globalThis : variables, key),
      has: (_, key) => key in variables || isInherited(key),
      ownKeys: () => [...Reflect.ownKeys(globalThis).filter(isInherited), ...Reflect.ownKeys(variables)],
      getOwnPropertyDescriptor: (_, key) => {
        if (!isInherited(key)) return Reflect.getOwnPropertyDescriptor(variables, key)
        const { enumerable } = Reflect.getOwnPropertyDescriptor(globalThis, key) ?? {}
        if (enumerable === undefined) return undefined
        return { value: Reflect.get(globalThis, key), enumerable, writable: true, configurable: true }
      },
      set: (_, key, value) => {
        this.#publish(key)
        return Reflect.set(variables, key, value)
      },
      defineProperty: (_, key, descriptor) => {
        this.#publish(key)
        return Reflect.defineProperty(variables, key, { configurable: true, ...descriptor })
      },
    })
    Object.assign(variables, { global, globalThis: global, process })
    this.#lives.set(life, { variables, process, cwd: process.cwd.bind(process) })
    return global
  }

  #current() {
    const life = processStorage.getStore()
    return life === undefined ? undefined : this.#lives.get(life)
  }

  /** Lets a bare identifier find the variable, which only the real global object can do. */
  #publish(key: PropertyKey): void {
    if (typeof key !== 'string' || this.#assigned.has(key)) return
    if (Reflect.getOwnPropertyDescriptor(globalThis, key)?.configurable === false) return
    // Code that resumes after the run must not change the test's globals.
    if (processStorage.getStore()?.isAlive !== true) return
    this.#assigned.set(key, key in globalThis)
    let shared: unknown = Reflect.get(globalThis, key)
    this.#overrides.define(globalThis, key, {
      get: () => {
        const variables = this.#current()?.variables
        return variables !== undefined && key in variables ? variables[key] : shared
      },
      set: (value: unknown) => {
        const variables = this.#current()?.variables
        if (variables === undefined) shared = value
        else variables[key] = value
      },
    })
  }
}
