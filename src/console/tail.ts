/** A live tail of records. The browser's EventSource cannot send a token, so the stream is read by hand. */
import { ApiError, request } from './api.ts'

/**
 * Calls back for each record until `signal` is aborted.
 * @throws Error that says why the tail was refused or has ended
 */
export async function followTail<T>(
  path: string,
  signal: AbortSignal,
  onRecord: (record: T) => void,
): Promise<never> {
  const { body } = await request(path, { signal, headers: { accept: 'text/event-stream' } })
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader()
  let text = ''
  for (;;) {
    const { value, done } = (await reader?.read()) ?? { value: undefined, done: true }
    if (done) throw new Error('the broker has closed the connection')
    text += value
    const events = text.split('\n\n')
    text = events.pop() ?? ''
    for (const event of events) {
      const lines = event.split('\n')
      const data = lines.find((line) => line.startsWith('data: '))
      if (data === undefined) continue
      const content = JSON.parse(data.slice('data: '.length))
      if (lines.includes('event: problem')) throw new ApiError(content.status, content.detail)
      onRecord(content as T)
    }
  }
}
