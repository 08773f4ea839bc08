/** A key or a value that is being written. Until the user decides otherwise, it is a sample of the topic's schema. */
import { useState } from 'preact/hooks'
import { call } from '../../api/call.ts'
import { type Query, useQuery } from '../../api/use-query.ts'
import { indentedJson } from '../../text/json.ts'

export interface Draft {
  readonly format: 'text' | 'json' | 'schema' | 'base64' | 'null'
  readonly text: string
  readonly subject: string
  /** Of a Protobuf schema; empty for its first message. */
  readonly message: string
}

export interface DraftEditor {
  readonly draft: Draft
  /** What is wrong with the sample, while it is unchanged. */
  readonly problem: string | null
  /** The text may still be replaced by a sample, so it cannot be edited yet. */
  readonly isLoading: boolean
  readonly onChange: (changes: Partial<Draft>) => void
}

export function useContentDraft(topicSubject: string, subjects: Query<readonly string[]>): DraftEditor {
  const [chosen, setChosen] = useState<Partial<Draft>>({})
  const {
    subject = topicSubject,
    message = '',
    format = subjects.value?.includes(topicSubject) === true ? 'schema' : 'text',
  } = chosen
  const needsSample = format === 'schema' && chosen.text === undefined
  const sent = { params: { subject }, query: message === '' ? {} : { message } }
  const { value: sample, isLoading } = useQuery(
    async (signal) => (needsSample ? await call('GET /api/subjects/:subject/sample', sent, signal) : null),
    [needsSample, sent],
  )
  return {
    draft: { format, subject, message, text: chosen.text ?? indentedJson(sample?.json ?? '') },
    isLoading: subjects.isLoading || (needsSample && isLoading),
    problem: sample?.problem ?? null,
    onChange: (changes) => setChosen((before) => ({ ...before, ...changes })),
  }
}
