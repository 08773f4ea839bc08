/**
 * Wrappers that make the relative paths of a simulated program absolute, because Node's modules do not know the
 * program's working directory. Keep this file in runtime/: real-work.ts skips stack frames from this directory when it
 * looks for the code that started an operation.
 */
import { isAbsolute, resolve, sep } from 'node:path'
import { promisify } from 'node:util'
import { nodeProcess } from './node-process.ts'

type Callable = (...args: unknown[]) => unknown

/** The real `process.cwd`. During a run, `process.cwd` returns the directory of the current simulated program. */
export const realDirectory = nodeProcess.cwd.bind(nodeProcess)

/**
 * Resolves a relative path against `directory`, and keeps a trailing separator. Returns any other value unchanged, such
 * as a URL or a file descriptor.
 */
export function pathIn(directory: string, path: unknown): unknown {
  if (typeof path !== 'string' && !Buffer.isBuffer(path)) return path
  if (directory === realDirectory() || path.length === 0 || isAbsolute(path.toString())) return path
  const prefix = directory.endsWith(sep) ? directory : directory + sep
  return typeof path === 'string' ? prefix + path : Buffer.concat([Buffer.from(prefix), path])
}

/** Returns a function that calls `real` with each argument converted. */
export const withArguments =
  (real: Callable, convert: (arg: unknown, index: number) => unknown): Callable =>
  (...args) =>
    real(...args.map(convert))

/** Returns a copy of node:child_process whose children start in the program's directory. */
export function childProcessIn(real: object, cwd: () => string): object {
  const withDirectory = (given: readonly unknown[]): unknown[] => {
    if (cwd() === realDirectory()) return [...given]
    const callbacks = given.slice(1).filter((arg) => typeof arg === 'function')
    const lists = given.slice(1).filter(Array.isArray)
    const options: { readonly cwd?: unknown } =
      given.slice(1).find((arg) => typeof arg === 'object' && arg !== null && !Array.isArray(arg)) ?? {}
    const directory = typeof options.cwd === 'string' ? resolve(cwd(), options.cwd) : (options.cwd ?? cwd())
    return [given[0], ...lists, { ...options, cwd: directory }, ...callbacks]
  }
  const copy = { ...real }
  for (const name of ['exec', 'execSync', 'execFile', 'execFileSync', 'spawn', 'spawnSync', 'fork']) {
    const start = Reflect.get(real, name) as Callable
    const wrap =
      (inner: Callable): Callable =>
      (...args) =>
        inner(...withDirectory(args))
    // Look the function up at each call, because the scenario may replace it later.
    const current: Callable = (...args) => (Reflect.get(real, name) as Callable)(...args)
    const custom = promisify.custom in start && { [promisify.custom]: wrap(promisify(start)) }
    Reflect.set(copy, name, Object.assign(wrap(current), custom))
  }
  return copy
}

/** Returns a copy of node:sqlite whose files are in the program's directory. */
export function sqliteIn(real: object, cwd: () => string): object {
  const Real = Reflect.get(real, 'DatabaseSync') as new (...args: unknown[]) => object
  class DatabaseSync extends Real {
    constructor(location: unknown, ...rest: unknown[]) {
      super(/^(:memory:$|file:)/.test(String(location)) ? location : pathIn(cwd(), location), ...rest)
    }
  }
  return { ...real, DatabaseSync }
}
