import { Malformed } from '../base/bytes.ts'
import { Faulted, isError, messageOf, Refused } from '../base/errors.ts'
import type { BrokerEvent } from '../base/event.ts'
import type { Route } from './dispatch.ts'
import { InvalidRequestFrame } from './request-frame-decoder.ts'

/** The event for an error that closes a connection. @param route undefined when the stream itself is at fault */
export function failureEvent(error: unknown, route: Route | undefined): BrokerEvent {
  const api = route === undefined ? '' : `${route.handler.api.name} v${route.version}: `
  const cause = error instanceof Faulted ? error.operation : messageOf(error)
  if (error instanceof InvalidRequestFrame)
    return { level: 'warn', event: error.reason === 'size' ? 'frame.size' : 'frame.foreign', message: cause }
  const message = api + cause
  if (error instanceof Malformed) return { level: 'warn', event: 'request.malformed', message }
  if (error instanceof Refused) return { level: 'warn', event: 'request.refused', message }
  return { level: 'error', event: 'request.failed', message, stack: isError(error) ? error.stack : undefined }
}
