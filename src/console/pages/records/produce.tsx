/** Produces one record. Keys and values are sent as the text that was typed, so that no number is rounded. */

import { useState } from 'preact/hooks'
import { call, useRoute } from '../../api/call.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { formatCount } from '../../text/format.ts'
import { jsonSyntaxError } from '../../text/json.ts'
import { visibleText } from '../../text/visible.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { Checkbox, CodeField, NumberField, SelectField, TextField } from '../../ui/fields.tsx'
import { Icon } from '../../ui/icon.tsx'
import { Notice } from '../../ui/states.tsx'
import { showToast } from '../../ui/toast.tsx'
import type { SeenTopic } from '../topics/seen-topic.ts'
import { delayFields } from './delay.ts'
import { type Draft, type DraftEditor, useContentDraft } from './draft.ts'

const formats = [
  ['text', 'Text'],
  ['json', 'JSON'],
  ['schema', 'Schema'],
  ['base64', 'Base64'],
  ['null', 'Null'],
] as const

interface Header {
  readonly id: number
  readonly key: string
  readonly value: string
}

function contentOf(name: string, { format, text }: Draft): string | null {
  const error = format === 'json' || format === 'schema' ? jsonSyntaxError(text) : null
  if (error !== null) throw new Error(`The ${name} is not valid JSON: ${error}`)
  if (format === 'base64') return text.replace(/\s/g, '')
  return format === 'null' ? null : text
}

const encodingOf = ({ format }: Draft) => (format === 'base64' ? 'base64' : 'text')

export function ProduceDialog({
  topic,
  topicId,
  partitions,
  onClose,
}: SeenTopic & {
  partitions: number
  onClose: () => void
}) {
  const registered = useRoute('GET /subjects', {})
  const subjects = registered.value ?? []
  const keyEditor = useContentDraft(`${topic}-key`, registered)
  const valueEditor = useContentDraft(`${topic}-value`, registered)
  const [key, value] = [keyEditor.draft, valueEditor.draft]
  const [headers, setHeaders] = useState<readonly Header[]>([])
  const [partition, setPartition] = useState('')
  const [delay, setDelay] = useState('')
  const [staysOpen, setStaysOpen] = useState(false)
  const [outcome, setOutcome] = useState('')
  const produce = async (): Promise<'stay open' | undefined> => {
    setOutcome('')
    const query = {
      topicId,
      keyEncoding: encodingOf(key),
      valueEncoding: encodingOf(value),
      ...(key.format === 'schema' && {
        keySubject: key.subject,
        ...(key.message && { keyMessage: key.message }),
      }),
      ...(value.format === 'schema' && {
        valueSubject: value.subject,
        ...(value.message && { valueMessage: value.message }),
      }),
    } as const
    const body = {
      key: key.text === '' ? null : contentOf('key', key),
      value: contentOf('value', value),
      headers: headers.map((header) => ({ key: header.key, value: header.value })),
      ...(partition === '' ? {} : { partition: Number(partition) }),
      ...delayFields(delay),
    }
    const [stored] = await call('POST /api/topics/:topic/records', { params: { topic }, query, body })
    const message = `Stored in partition ${stored?.partition} at offset ${formatCount(stored?.offset)}.`
    reloadQueries()
    if (staysOpen) setOutcome(message)
    else showToast(message)
    return staysOpen ? 'stay open' : undefined
  }
  return (
    <FormDialog
      title="Produce a record"
      shape="wide"
      submit="Produce"
      canSubmit={!keyEditor.isLoading && !valueEditor.isLoading}
      isDestructive={value.format === 'null'}
      onSubmit={produce}
      onClose={onClose}
    >
      {registered.error !== null && (
        <Notice tone="warning">
          The schema registry cannot be read, so the topic may have a schema that is not shown.
        </Notice>
      )}
      <ContentFields
        name="Key"
        rows={key.format === 'schema' ? 4 : 1}
        placeholder="No key"
        subjects={subjects}
        {...keyEditor}
      />
      <ContentFields name="Value" rows={7} subjects={subjects} {...valueEditor} />
      {value.format === 'null' && (
        <Notice tone="warning">This is a tombstone. In a compacted topic it deletes the key.</Notice>
      )}
      <HeaderFields headers={headers} onChange={setHeaders} />
      <div class="toolbar">
        <NumberField
          label="Partition"
          min={0}
          max={partitions - 1}
          placeholder="By key"
          value={partition}
          onChange={setPartition}
        />
        <TextField label="Delay" placeholder="10m, or a time" value={delay} onChange={setDelay} />
        <Checkbox label="Keep this dialog open" value={staysOpen} onChange={setStaysOpen} />
      </div>
      {delay.trim() !== '' && (
        <p class="muted">Only share groups wait. Other consumers get the record at once.</p>
      )}
      {partitions > 1 && partition === '' && key.text !== '' && key.format !== 'null' && (
        <p class="muted">
          The key is hashed as Java's producer does it. Clients based on librdkafka use a different hash by
          default: to follow their records, enter the partition.
        </p>
      )}
      {outcome !== '' && <Notice tone="good">{outcome}</Notice>}
    </FormDialog>
  )
}

interface ContentProps extends DraftEditor {
  readonly name: string
  readonly rows: number
  readonly placeholder?: string
  readonly subjects: readonly string[]
}

function ContentFields({ name, draft, subjects, problem, isLoading, onChange, ...editor }: ContentProps) {
  return (
    <div class="content-fields">
      <fieldset disabled={isLoading}>
        {draft.format !== 'null' && (
          <CodeField
            label={name}
            {...editor}
            hint={problem === null ? undefined : `Edit this first: ${visibleText(problem)}`}
            value={draft.text}
            onChange={(text) => onChange({ text })}
          />
        )}
      </fieldset>
      <div>
        <SelectField
          label={`${name} format`}
          choices={formats}
          value={draft.format}
          onChange={(format) => onChange({ format })}
        />
        {draft.format === 'schema' && (
          <SchemaFields name={name} subjects={subjects} draft={draft} onChange={onChange} />
        )}
      </div>
    </div>
  )
}

function SchemaFields({
  name,
  draft,
  subjects,
  onChange,
}: Omit<ContentProps, 'rows' | 'problem' | 'isLoading'>) {
  const { subject } = draft
  const latest = useRoute('GET /subjects/:subject/versions/:version', {
    params: { subject, version: 'latest' },
  })
  const hint =
    latest.value === null
      ? visibleText(latest.error?.message ?? '')
      : `Version ${latest.value.version}. Write the ${name.toLowerCase()} as JSON.`
  return (
    <>
      <SelectField
        label={`${name} subject`}
        hint={hint}
        choices={[...new Set([subject, ...subjects])].sort().map((one) => [one, visibleText(one)])}
        value={subject}
        onChange={(chosen) => onChange({ subject: chosen, message: '' })}
      />
      {latest.value?.schemaType === 'PROTOBUF' && (
        <TextField
          label={`${name} message`}
          placeholder="The first one"
          value={draft.message}
          onChange={(message) => onChange({ message })}
        />
      )}
    </>
  )
}

function HeaderFields({
  headers,
  onChange,
}: {
  headers: readonly Header[]
  onChange: (headers: readonly Header[]) => void
}) {
  const add = (): void => onChange([...headers, { id: (headers.at(-1)?.id ?? 0) + 1, key: '', value: '' }])
  return (
    <fieldset>
      <legend>Headers</legend>
      {headers.map((header, at) => (
        <div key={header.id} class="header-row">
          <TextField
            label={`Name of header ${at + 1}`}
            isLabelHidden
            placeholder="Name"
            required
            value={header.key}
            onChange={(key) => onChange(headers.with(at, { ...header, key }))}
          />
          <TextField
            label={`Value of header ${at + 1}`}
            isLabelHidden
            placeholder="Value"
            value={header.value}
            onChange={(value) => onChange(headers.with(at, { ...header, value }))}
          />
          <button
            type="button"
            class="quiet"
            aria-label={`Remove header ${at + 1}`}
            onClick={() => onChange(headers.toSpliced(at, 1))}
          >
            <Icon name="close" />
          </button>
        </div>
      ))}
      <button type="button" class="small" onClick={add}>
        <Icon name="plus" /> Add header
      </button>
    </fieldset>
  )
}
