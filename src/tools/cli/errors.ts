/** Errors that end a command: a message on stderr and an exit code, without a stack trace. */

export const exitCodes = { done: 0, failed: 1, usage: 2 } as const

/** One line of output, or several. */
export type Lines = string | readonly string[]

export class CommandError extends Error {
  override name = 'CommandError'
  readonly lines: Lines
  readonly exitCode: number

  constructor(lines: Lines, exitCode: number = exitCodes.failed) {
    super([lines].flat().join('\n'))
    this.lines = lines
    this.exitCode = exitCode
  }
}

/** The command line or a setting is wrong. The message names the flag or the setting. */
export class UsageError extends CommandError {
  override name = 'UsageError'
  override readonly exitCode = exitCodes.usage
}

/** A command needs a schema registry, and has no address for one. */
export class NoRegistry extends UsageError {
  constructor(reason?: string) {
    super(
      reason === undefined
        ? 'schemas need --registry URL, or schema.registry.url in a file for --command-config'
        : `${reason}: schemas need --registry URL, SCHEMA_REGISTRY_URL, or a registry in the settings of --context or --command-config`,
    )
  }
}

/** A line of the input cannot become a record. The message does not have its number yet. */
export class InvalidLine extends CommandError {}

/** Returns the system error that caused the error. */
export function systemErrorOf(error: unknown): NodeJS.ErrnoException | undefined {
  for (let cause = error; cause instanceof Error; cause = cause.cause) {
    const { code } = cause as NodeJS.ErrnoException
    if (typeof code === 'string' && /^E[A-Z]+$/.test(code)) return cause
  }
  return undefined
}

/** Returns the code of the system error that caused the error, such as 'ECONNREFUSED'. */
export function systemErrorCode(error: unknown): string | undefined {
  return systemErrorOf(error)?.code
}
