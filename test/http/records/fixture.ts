/** Reads pages and live tails. */
import type { ResponseFrom } from '../../../src/http/routes/all.ts'

export type RecordPage = ResponseFrom<'GET /api/topics/:topic/records/page'>

export const records = '/api/topics/orders/records'

export async function getPage(url: string, query: string): Promise<RecordPage> {
  const response = await fetch(`${url}${records}/page?${query}`)
  if (!response.ok) throw new Error(await response.text())
  return (await response.json()) as RecordPage
}

export const valuesOf = (list: readonly { value?: unknown }[]): unknown[] => list.map(({ value }) => value)

export interface ServerEvent {
  readonly type: string
  readonly id: string
  readonly data: Record<string, unknown>
}

/** Resolves once the tail is positioned. `id` is what an EventSource would resume from. */
export async function startTail(url: string, query: string, lastEventId?: string) {
  const headers = {
    accept: 'text/event-stream',
    ...(lastEventId !== undefined && { 'last-event-id': lastEventId }),
  }
  const response = await fetch(`${url}${records}?${query}`, { headers })
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader()
  if (!response.ok || reader === undefined) throw new Error(`status ${response.status}`)
  let text = ''
  const nextBlock = async (): Promise<Map<string, string>> => {
    while (!text.includes('\n\n')) {
      const { value } = await reader.read()
      if (value === undefined) throw new Error('the tail has ended')
      text += value
    }
    const block = text.slice(0, text.indexOf('\n\n'))
    text = text.slice(block.length + 2)
    const fields = new Map(
      [...block.matchAll(/^(\w+): (.*)$/gm)].map(([, name = '', value = '']) => [name, value]),
    )
    tail.id = fields.get('id') ?? tail.id
    return fields
  }
  const waiting: Map<string, string>[] = []
  const tail = {
    id: '',
    async next(): Promise<ServerEvent> {
      for (;;) {
        const fields = waiting.pop() ?? (await nextBlock())
        const data = fields.get('data')
        if (data !== undefined)
          return { type: fields.get('event') ?? 'record', id: tail.id, data: JSON.parse(data) }
      }
    },
    close: () => reader.cancel(),
  }
  waiting.push(await nextBlock())
  return tail
}
