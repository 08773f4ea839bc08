/** Finds out who has called a function. */

type Callee = (...args: never[]) => unknown

/** The files of the callers of `callee`, the nearest first. It formats nothing, and takes a few microseconds. */
export function callerFiles(callee: Callee, framesMax: number): string[] {
  const { prepareStackTrace } = Error
  Error.prepareStackTrace = (_, sites) =>
    sites.flatMap((site) => site.getFileName() ?? site.getScriptNameOrSourceURL?.() ?? [])
  try {
    const files = stackBelow(callee, framesMax)
    return Array.isArray(files) ? files : []
  } finally {
    Error.prepareStackTrace = prepareStackTrace
  }
}

/** The callers of `callee` as a stack trace shows them, with source maps applied. */
export function callerFrames(callee: Callee, framesMax: number): string[] {
  return framesOf(String(stackBelow(callee, framesMax)))
}

/** The lines of a stack trace that name a position in a file. */
export function framesOf(stack: string): string[] {
  return stack.match(/(?<=^\s+)at .*:\d+:\d+\)?$/gm) ?? []
}

export const isNodeFrame = (frame: string): boolean => /[( ]node:/.test(frame)

/** The directory of this file as stack traces show it, which depends on the bundle and on source maps. */
const runtimeDirectory = /^at (?:.*? \()?(?:file:\/\/)?(.*[\\/])/.exec(
  callerFrames(callerFrames, 1)[0] ?? '',
)?.[1]

/** Whether it belongs to a wrapper of the simulation. */
export const isRuntimeFrame = (frame: string): boolean =>
  runtimeDirectory !== undefined && frame.includes(runtimeDirectory)

/** A linked lograft is not under node_modules. */
const ownRoot = /^(.+?\/)(?:build\/(?:bundle|commonjs)|src\/testkit)\//.exec(runtimeDirectory ?? '')?.[1]
const ownDirectories = [
  'src',
  'client',
  'build/bundle',
  'build/commonjs',
  'build/kafkajs',
  'build/lograft-client',
].flatMap((name) => (ownRoot === undefined ? [] : `${ownRoot}${name}/`))

export const isApplicationFrame = (frame: string): boolean =>
  !isNodeFrame(frame) && !['node_modules', ...ownDirectories].some((directory) => frame.includes(directory))

/** Whether a stack frame belongs to an installed package other than lograft and its replacement for kafkajs. */
export const isPackageFrame = (frame: string): boolean =>
  !/^(lograft.*|kafkajs)$/.test(packageOf(frame) ?? 'lograft') &&
  !ownDirectories.some((directory) => frame.includes(directory))

/** The npm package that a file belongs to; null for the application's own files. */
export function packageOf(file: string): string | null {
  return /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(file.replaceAll('\\', '/'))?.[1] ?? null
}

/** The package that has called `callee`, perhaps through a wrapper of Node such as `util.promisify`. */
export function callingPackage(callee: Callee): string | null {
  return packageOf(callerFiles(callee, 4).find((file) => !file.startsWith('node:')) ?? '')
}

/** Captures the current stack. It is formatted, which costs far more, only when `stack` is read. */
export function captureStack(framesMax: number): Error {
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = framesMax
  const captured = new Error()
  Error.stackTraceLimit = stackTraceLimit
  return captured
}

function stackBelow(callee: Callee, framesMax: number): unknown {
  const { stackTraceLimit } = Error
  const holder: { stack?: unknown } = {}
  Error.stackTraceLimit = framesMax
  Error.captureStackTrace(holder, callee)
  Error.stackTraceLimit = stackTraceLimit
  return holder.stack
}
