/** Writes the brokers' events to the application's logger, with the fields that `lograft start` logs. */
import { ofType } from './check-options.ts'
import type { ObservedEvent } from './observed-event.ts'

export type EventLogger = Readonly<
  Record<ObservedEvent['level'], (details: object, message: string) => unknown>
>

export const checkLogger = ofType('an object with the functions debug, info, warn and error', (logger) =>
  ['debug', 'info', 'warn', 'error'].every(
    (level) => typeof Reflect.get(Object(logger), level) === 'function',
  ),
)

const unchanged = (value: unknown): unknown => value

/** The serializers of pino and fastify expect live requests and responses, and would drop the fields of plain ones. */
function withoutHttpSerializers(logger: EventLogger): EventLogger {
  if (!('child' in logger) || typeof logger.child !== 'function') return logger
  return logger.child({}, { serializers: { req: unchanged, res: unchanged } }) as EventLogger
}

export async function logBrokerEvent(
  logger: EventLogger,
  { level, message, ...details }: ObservedEvent,
  node: number,
): Promise<void> {
  try {
    const target = details.event === 'http.request' ? withoutHttpSerializers(logger) : logger
    await target[level]({ node, ...details }, message)
  } catch {
    // A logger whose destination is closed must not fail the broker's work.
  }
}
