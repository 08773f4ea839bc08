import type { Test } from 'tap'

/** Replaces a method until the test ends. `bug` gets the bound original and the arguments. */
export function plant<K extends string, P extends Record<K, (...args: never[]) => unknown>>(
  t: Test,
  prototype: P,
  name: K,
  bug: (this: P, original: P[K], ...args: Parameters<P[K]>) => ReturnType<P[K]>,
): void {
  const original = prototype[name]
  function planted(this: P, ...args: Parameters<P[K]>) {
    return bug.call(this, Function.prototype.bind.call(original, this), ...args)
  }
  Object.assign(prototype, { [name]: planted })
  t.teardown(() => Object.assign(prototype, { [name]: original }))
}
