/** Replaces properties of globals and of Node's modules for the duration of a seed. */
import { syncBuiltinESMExports } from 'node:module'

type Callable = (this: never, ...args: never[]) => unknown

/**
 * A permanent wrapper of a built-in function. It calls the original, except during a seed. Modules that save the
 * function in a variable save the wrapper, and so follow every later seed.
 */
export interface Interceptor {
  readonly original: Callable
  readonly wrapper: Callable
  substitute: Callable | null
}

/** jest loads this module again for each test file, and all of these copies share Node's modules. */
const interceptorKey = Symbol.for('lograft.interceptor')

/** @param beforeCall sees every call, also outside a seed */
export function intercept(
  owner: object,
  key: string,
  beforeCall?: (interceptor: Interceptor, args: readonly unknown[]) => void,
): Interceptor {
  const original = Reflect.get(owner, key) as Callable & { readonly [interceptorKey]?: Interceptor }
  const installed = original[interceptorKey]
  if (installed !== undefined) return installed
  function wrapper(this: unknown, ...args: unknown[]): unknown {
    beforeCall?.(interceptor, args)
    return Reflect.apply(interceptor.substitute ?? original, this, args)
  }
  const interceptor: Interceptor = { original, wrapper, substitute: null }
  Object.defineProperties(wrapper, {
    // These include the symbols that `util.promisify` looks for.
    ...Object.getOwnPropertyDescriptors(original),
    [interceptorKey]: { value: interceptor },
  })
  Reflect.set(owner, key, wrapper)
  syncBuiltinESMExports()
  return interceptor
}

export class Overrides {
  readonly #restores: (() => void)[] = []

  /** Makes the wrapper call `substitute`. */
  redirect(interceptor: Interceptor, substitute: Callable): void {
    interceptor.substitute = substitute
    this.onRestore(() => {
      interceptor.substitute = null
    })
  }

  set(owner: object, key: PropertyKey, value: unknown): void {
    this.define(owner, key, { value, writable: true })
  }

  define(owner: object, key: PropertyKey, descriptor: PropertyDescriptor): void {
    const original = Object.getOwnPropertyDescriptor(owner, key)
    const enumerable = original?.enumerable ?? false
    Object.defineProperty(owner, key, { ...descriptor, enumerable, configurable: true })
    this.onRestore(() => {
      if (original === undefined) Reflect.deleteProperty(owner, key)
      else Object.defineProperty(owner, key, original)
    })
  }

  /** Undoes whatever is done to the object's own properties from now on. */
  preserve(owner: object): void {
    const descriptors = Object.getOwnPropertyDescriptors(owner) as Record<PropertyKey, PropertyDescriptor>
    this.onRestore(() => {
      for (const key of Reflect.ownKeys(owner)) if (!(key in descriptors)) Reflect.deleteProperty(owner, key)
      for (const key of Reflect.ownKeys(descriptors))
        Reflect.defineProperty(owner, key, descriptors[key] ?? {})
    })
  }

  onRestore(restore: () => void): void {
    this.#restores.push(restore)
  }

  /** Updates named imports, such as `import { randomUUID } from 'node:crypto'`. */
  publish(): void {
    syncBuiltinESMExports()
  }

  restore(): void {
    for (const restore of this.#restores.splice(0).reverse()) restore()
    this.publish()
  }
}
