/** A live tail of records. The browser's EventSource cannot send a token, so this parses the event stream. */
import { ApiError, request } from './request.ts'

/** The offsets from `from` to before `to` were deleted before they were read. */
export interface Gap {
  readonly partition: number
  readonly from: number
  readonly to: number
}

export interface TailListener {
  /** Gets the JSON text of a record. */
  onRecord(json: string): void
  onGap(gap: Gap): void
  /** A tail that starts at this cursor continues after the events so far. It is first called when the tail has begun. */
  onCursor(cursor: string): void
}

/** The status of the error after which the offsets of earlier records mean other records. */
export const resetStatus = 410

/**
 * Calls back until `signal` is aborted.
 * @param cursor where an earlier tail of the same path has ended, or null
 * @throws Error that says why the tail was refused or has ended
 */
export async function followTail(
  path: string,
  cursor: string | null,
  signal: AbortSignal,
  listener: TailListener,
): Promise<never> {
  const headers = { accept: 'text/event-stream', ...(cursor !== null && { 'last-event-id': cursor }) }
  const { body } = await request(path, { signal, headers })
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader()
  let text = ''
  for (;;) {
    const chunk = await reader?.read().catch(() => signal.throwIfAborted())
    if (chunk === undefined || chunk.done) throw new ApiError(0, 'The connection to the broker has ended.')
    const events = (text + chunk.value).split('\n\n')
    text = events.pop() ?? ''
    for (const event of events) {
      signal.throwIfAborted()
      handleEvent(event, listener)
    }
  }
}

/** @throws ApiError if the event ends the tail */
function handleEvent(event: string, listener: TailListener): void {
  const lines = event.split('\n')
  const field = (name: string) => lines.find((line) => line.startsWith(`${name}: `))?.slice(name.length + 2)
  const [id, type, data] = [field('id'), field('event'), field('data')]
  if (id !== undefined) listener.onCursor(id)
  if (data === undefined) return
  if (type === undefined) listener.onRecord(data)
  if (type === 'gap') listener.onGap(JSON.parse(data))
  if (type === 'reset')
    throw new ApiError(resetStatus, 'The topic has been created again, or has lost records.')
  if (type === 'problem') {
    const { status, detail } = JSON.parse(data)
    throw new ApiError(status, detail)
  }
}
