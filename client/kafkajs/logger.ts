/** Loggers with namespaces and levels, whose entries go to the application's `logCreator`. */
import type { Logger as ClientLogger } from '../base/settings.ts'
import { defaultTransport } from '../base/transport.ts'
import { logLevel } from './constants.ts'
import { environmentLogLevel } from './platform.ts'
import type { LogEntry, Logger, logCreator } from './types.ts'

const consoleMethods = { ERROR: 'error', WARN: 'warn', INFO: 'info', DEBUG: 'log' } as const
type Label = keyof typeof consoleMethods

/** Writes one line of JSON for each entry. */
export const consoleLogCreator: logCreator =
  () =>
  ({ namespace, label, log }) => {
    const message = namespace ? `[${namespace}] ${log.message}` : log.message
    const write = (details: object): void =>
      console[consoleMethods[label as Label]](JSON.stringify({ level: label, ...details, message }))
    try {
      write(log)
    } catch {
      // The errors of HTTP clients often refer to themselves, which JSON cannot express.
      write({ ...log, error: String(log.error) })
    }
  }

export function createLogger(
  options: { level?: number | undefined; logCreator?: logCreator | undefined } = {},
): Logger {
  const forced = (logLevel as Record<string, number | undefined>)[environmentLogLevel()]
  let rootLevel = forced ?? options.level ?? logLevel.INFO
  const write = (options.logCreator ?? consoleLogCreator)(rootLevel)

  const loggerOf = (namespace?: string, ownLevel?: number): Logger => {
    const logFunction = (label: Label) => (message: string, extra?: object) => {
      const level = logLevel[label]
      if (level > (ownLevel ?? rootLevel)) return
      const timestamp = new Date(defaultTransport().clock.now()).toISOString()
      write({ namespace, level, label, log: { timestamp, logger: 'kafkajs', message, ...extra } } as LogEntry)
    }
    return {
      info: logFunction('INFO'),
      error: logFunction('ERROR'),
      warn: logFunction('WARN'),
      debug: logFunction('DEBUG'),
      namespace: (name, level) => loggerOf(name, forced ?? level),
      setLogLevel: (level) => {
        rootLevel = level
      },
    }
  }
  return loggerOf()
}

/** Adapts a logger of kafkajs to the client, which passes the details before the message. */
export function toClientLogger(logger: Logger): ClientLogger {
  return {
    debug: (details, message) => logger.debug(message, details),
    info: (details, message) => logger.info(message, details),
    warn: (details, message) => logger.warn(message, details),
    error: (details, message) => logger.error(message, details),
  }
}
