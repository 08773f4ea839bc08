/**
 * The `process` object of a simulated program. It inherits members such as clocks and streams from the real `process`.
 */
import { EventEmitter } from 'node:events'
import { readFileSync, realpathSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { constants } from 'node:os'
import { resolve, sep } from 'node:path'
import util from 'node:util'
import { type Check, is } from '../../embedded/check-options.ts'

export interface CommandLine {
  readonly file: string
  readonly args: readonly string[]
  readonly cwd: string
  readonly env: Readonly<Record<string, string>>
}

export interface ProcessControl {
  exit(code: number): never
  /** The process has sent a signal to itself. */
  signal(signal: string): void
  onExitCode(): void
  /** Returns a built-in module by its name without the `node:` prefix. */
  builtIn(name: string): object
}

export const checkSignal: Check = is.oneOf(Object.keys(constants.signals))

/** @source signal(7), and Node's handling of SIGPIPE and SIGUSR1 */
export const isIgnoredByDefault = (signal: string): boolean =>
  /^SIG(CHLD|CONT|PIPE|URG|USR1|WINCH)$/.test(signal)

export function createProcessObject(
  { file, args, env, cwd }: CommandLine,
  control: ProcessControl,
): NodeJS.Process {
  let exitCode: number | string | undefined
  let directory = cwd
  const own = {
    cwd: () => directory,
    chdir: (path: string): void => {
      // The trailing separator makes the call fail if the path is a file instead of a directory.
      directory = realpathSync.native(resolve(directory, path) + sep)
    },
    getBuiltinModule: (id: string) => (isBuiltin(id) ? control.builtIn(id.replace(/^node:/, '')) : undefined),
    env: new Proxy(
      { ...env },
      { set: (variables, key, value) => Reflect.set(variables, key, String(value)) },
    ),
    // Node's own would write to the test's environment.
    loadEnvFile(this: void, path: string | URL | Buffer = '.env'): void {
      for (const [name, value] of Object.entries(
        util.parseEnv(readFileSync(typeof path === 'string' ? resolve(directory, path) : path, 'utf8')),
      ))
        processObject.env[name] ??= value
    },
    argv: [process.execPath, file, ...args],
    execArgv: [],
    title: 'node',
    get exitCode() {
      return exitCode
    },
    set exitCode(code) {
      exitCode = code
      control.onExitCode()
    },
    exit: (code = exitCode) => control.exit(Number(code ?? 0)),
    abort: () => control.signal('SIGABRT'),
    kill: (pid: number, signal: string | number = 'SIGTERM'): true => {
      if (pid !== process.pid) return process.kill(pid, signal)
      const name = Object.entries(constants.signals).find((entry) => entry.includes(signal))?.[0]
      if (signal !== 0) checkSignal(name ?? signal, 'process.kill: the signal')
      if (name !== undefined) control.signal(name)
      return true
    },
  }
  // A test runner may have replaced the emitter's methods on its own `process`.
  const { constructor: _, ...methods } = Object.getOwnPropertyDescriptors(EventEmitter.prototype)
  const prototype: object = Object.create(process, methods)
  // Hide the test runner's IPC channel and main module from the program.
  for (const key of ['send', 'disconnect', 'connected', 'channel', 'mainModule'])
    Object.defineProperty(prototype, key, { value: undefined, writable: true })
  // Copy inherited members, because named exports and TypeScript's `import * as` see only own properties.
  const inherited = Object.keys(process)
    .filter((key) => !Object.hasOwn(prototype, key))
    .map((key) => [key, { ...Object.getOwnPropertyDescriptor(process, key), configurable: true }])
  const processObject: NodeJS.Process = Object.create(prototype, {
    ...Object.fromEntries(inherited),
    ...Object.getOwnPropertyDescriptors(new EventEmitter()),
    ...Object.getOwnPropertyDescriptors(own),
  })
  return processObject
}
