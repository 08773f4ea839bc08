import { type ParseArgsConfig, parseArgs } from 'node:util'

type Options = NonNullable<ParseArgsConfig['options']>

/** What a script was told, by name. `--help`, and what it does not understand, end it with `usage`. */
export function argumentsOf<O extends Options>(
  usage: string,
  options: O,
): ReturnType<typeof parseArgs<{ options: O }>>['values'] {
  if (process.argv.includes('--help')) {
    process.stdout.write(`${usage.trim()}\n`)
    process.exit(0)
  }
  try {
    return parseArgs<{ options: O }>({ options }).values
  } catch (error) {
    if (!(error instanceof TypeError)) throw error
    exitWithUsage(error.message, usage)
  }
}

export function exitWithUsage(problem: string, usage: string): never {
  process.stderr.write(`${problem}\n\n${usage.trim()}\n`)
  process.exit(2)
}
