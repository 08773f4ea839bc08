/** Checks for `then`, because a promise of another realm, such as Node's own under jest, fails `instanceof Promise`. */
export function isPromise<T>(value: T | PromiseLike<T>): value is PromiseLike<T> {
  return typeof (value as Partial<PromiseLike<T>> | null | undefined)?.then === 'function'
}

/** Most serdes are synchronous most of the time, and a promise for each record would slow a start down. */
export type Awaitable<T> = T | Promise<T>

export function andThen<T, R>(value: Awaitable<T>, next: (value: T) => Awaitable<R>): Awaitable<R> {
  return isPromise(value) ? Promise.resolve(value).then(next) : next(value as T)
}
