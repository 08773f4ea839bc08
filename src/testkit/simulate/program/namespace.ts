/**
 * Module namespace objects, which `import * as` returns.
 * @source "Module Namespace Exotic Objects" in the ECMAScript specification
 */

export type Getter = () => unknown

/**
 * Creates a module namespace object whose properties call `getters`.
 * @param unlisted returns the value for a name that is not exported
 * @param register receives the namespace before any export is read, because a namespace may contain itself
 */
export function createNamespace(
  getters: ReadonlyMap<string, Getter>,
  unlisted: (name: string) => unknown,
  register: (namespace: object) => void = () => {},
): object {
  const target = Object.create(null, { [Symbol.toStringTag]: { value: 'Module' } })
  const get = (_: object, key: string | symbol): unknown => {
    if (typeof key === 'symbol') return target[key]
    const getter = getters.get(key)
    return getter === undefined ? unlisted(key) : getter()
  }
  const namespace = new Proxy(target, {
    get,
    getOwnPropertyDescriptor: (_, key) => {
      const descriptor = Reflect.getOwnPropertyDescriptor(target, key)
      return descriptor && { ...descriptor, value: get(target, key) }
    },
    set: () => false,
    defineProperty: () => false,
  })
  register(namespace)
  for (const name of [...getters.keys()].sort())
    Object.defineProperty(target, name, { value: peek(getters.get(name)), writable: true, enumerable: true })
  Object.preventExtensions(target)
  return namespace
}

/**
 * Reads an export without throwing, so that `util.inspect` can show its value. Returns undefined if the export is not
 * initialized yet, which can happen in an import cycle.
 */
function peek(getter: Getter | undefined): unknown {
  try {
    return getter?.()
  } catch {
    return undefined
  }
}
