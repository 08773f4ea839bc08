/** node:fs for a program. Its asynchronous functions block, and complete in virtual time. */
import fs from 'node:fs'
import timers from 'node:timers'
import { promisify } from 'node:util'
import { withArguments } from '../runtime/working-directory.ts'

type Callable = (...args: unknown[]) => unknown

const { setImmediate } = timers

/** These return objects with asynchronous methods of their own. */
const unsupported = { callbacks: ['opendir'], promises: ['open', 'opendir', 'glob'] }

/** The name of the count that they pass before their buffer. */
const transfers: Readonly<Record<string, string>> = {
  read: 'bytesRead',
  readv: 'bytesRead',
  write: 'bytesWritten',
  writev: 'bytesWritten',
}

/**
 * For each `fs` function, how many of its first arguments are paths. The default is one. The first argument of
 * `symlink` is never made absolute, because that path is relative to the link, not to the working directory.
 */
const pathCounts: Readonly<Record<string, number>> = {
  copyFile: 2,
  cp: 2,
  link: 2,
  rename: 2,
  symlink: 2,
  glob: 0,
}

export interface FsContext {
  /** Resolves a path against the program's working directory. The argument may also be a file descriptor. */
  pathOf(this: void, path: unknown): unknown
  onWatch(this: void, name: string): void
}

export function createBlockingFs({ pathOf, onWatch }: FsContext): typeof fs {
  const inDirectory = (name: string, real: Callable): Callable => {
    const isPath = (index: number): boolean =>
      index < (pathCounts[name] ?? 1) && (name !== 'symlink' || index > 0)
    return withArguments(real, (arg, index) => (isPath(index) ? pathOf(arg) : arg))
  }
  const promises = { ...fs.promises }
  const blocking = Object.defineProperties({} as typeof fs, {
    ...Object.getOwnPropertyDescriptors(fs),
    promises: { value: promises, enumerable: true, configurable: true },
  })
  for (const name of Object.keys(fs).filter((key) => typeof Reflect.get(fs, `${key}Sync`) === 'function')) {
    const sync = inDirectory(name, Reflect.get(fs, `${name}Sync`) as Callable)
    const define = (owner: object, value: unknown, key = name): void =>
      void Object.defineProperty(owner, key, { value, enumerable: true, writable: true, configurable: true })
    define(blocking, sync, `${name}Sync`)
    const realOf = (owner: object): Callable => inDirectory(name, Reflect.get(owner, name) as Callable)
    define(blocking, unsupported.callbacks.includes(name) ? realOf(fs) : withCallback(name, sync))
    if (name in promises)
      define(promises, unsupported.promises.includes(name) ? realOf(fs.promises) : withPromise(sync))
  }
  const native = inDirectory('realpath', fs.realpathSync.native as Callable)
  Object.assign(blocking.realpathSync, { native })
  Object.assign(blocking.realpath, { native: withCallback('realpath', native) })
  for (const name of ['watch', 'watchFile'] as const) {
    const watch = (...args: unknown[]): unknown => {
      onWatch(name)
      return inDirectory(name, fs[name] as Callable)(...args)
    }
    Object.assign(blocking, { [name]: watch })
  }
  for (const name of ['createReadStream', 'createWriteStream'] as const) {
    const create = (path: fs.PathLike, options?: BufferEncoding | object): unknown =>
      fs[name](path, { fs: blocking, ...(typeof options === 'string' ? { encoding: options } : options) })
    Object.assign(blocking, { [name]: create })
  }
  return blocking
}

function withPromise(sync: Callable): Callable {
  return async (...args) => {
    await new Promise((resolve) => setImmediate(resolve))
    return sync(...args)
  }
}

function withCallback(name: string, sync: Callable): Callable {
  const call = (...given: unknown[]): void => {
    const callback = (typeof given.at(-1) === 'function' ? given.pop() : () => {}) as Callable
    // Only `read` may leave the buffer to Node.
    if (name === 'read' && !ArrayBuffer.isView(given[1]))
      given.splice(1, 0, (given[1] as { buffer?: Buffer } | undefined)?.buffer ?? Buffer.alloc(16_384))
    try {
      const result = sync(...given)
      if (name === 'exists') setImmediate(callback, result)
      else setImmediate(callback, null, result, ...(name in transfers ? [given[1]] : []))
    } catch (error) {
      setImmediate(callback, error)
    }
  }
  const promised = withPromise((...args) => {
    const result = sync(...args)
    const count = transfers[name]
    return count === undefined
      ? result
      : { [count]: result, [name.endsWith('v') ? 'buffers' : 'buffer']: args[1] }
  })
  return Object.assign(call, { [promisify.custom]: promised })
}
