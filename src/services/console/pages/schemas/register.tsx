/** Checks and registers a schema, as the first version of a subject or as its next one. */
import { useState } from 'preact/hooks'
import { blankComments } from '../../../../base/json-comments.ts'
import { linkTo, navigate } from '../../address.ts'
import { call } from '../../api/call.ts'
import { reloadQueries, useAction } from '../../api/use-query.ts'
import { plural } from '../../text/format.ts'
import { indentedJson } from '../../text/json.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { CodeField, NumberField, SelectField, TextField } from '../../ui/fields.tsx'
import { Icon } from '../../ui/icon.tsx'
import { ErrorNotice, Notice } from '../../ui/states.tsx'
import { Text } from '../../ui/text.tsx'
import { showToast } from '../../ui/toast.tsx'
import { Diff } from './diff.tsx'
import { readableSchema, type SchemaVersion, schemaTypes } from './schema.ts'

interface Reference {
  readonly name: string
  readonly subject: string
  readonly version: string
}

interface Draft {
  readonly subject: string
  readonly schemaType: string
  readonly schema: string
  readonly references: readonly Reference[]
}

const examples: Readonly<Record<string, string>> = {
  AVRO: '{ "type": "record", "name": "Order", "fields": [{ "name": "id", "type": "long" }] }',
  JSON: '{ "type": "object", "properties": { "id": { "type": "integer" } } }',
  PROTOBUF: 'syntax = "proto3";\nmessage Order { int64 id = 1; }',
}

export function RegisterDialog({ latest, onClose }: { latest: SchemaVersion | null; onClose: () => void }) {
  const [draft, setDraft] = useState<Draft>(() => ({
    subject: latest?.subject ?? '',
    schemaType: latest?.schemaType ?? 'AVRO',
    schema: latest === null ? '' : readableSchema(latest),
    references: (latest?.references ?? []).map((reference) => ({
      ...reference,
      version: String(reference.version),
    })),
  }))
  const [verdict, setVerdict] = useState<{ draft: Draft; problems: readonly string[] | null } | null>(null)
  const checking = useAction()
  const change = (part: Partial<Draft>): void => setDraft({ ...draft, ...part })
  const subject = latest?.subject ?? draft.subject.trim()
  const { schema } = draft
  const references = draft.references.map((reference) => ({
    ...reference,
    version: Number(reference.version),
  }))
  const sent = { params: { subject }, body: { schema, schemaType: draft.schemaType, references } }

  const check = async (): Promise<void> => {
    const result = await call('POST /compatibility/subjects/:subject/versions', {
      ...sent,
      query: { verbose: true },
    })
    setVerdict({ draft, problems: result.is_compatible ? null : (result.messages ?? []) })
  }
  const register = async (): Promise<void> => {
    const { id } = await call('POST /subjects/:subject/versions', sent)
    showToast(
      id === latest?.id ? 'This schema is already the latest version.' : `Registered with schema id ${id}.`,
    )
    navigate(linkTo('schemas', subject))
    reloadQueries()
  }
  const checkButton = (
    <button
      type="button"
      aria-busy={checking.isBusy}
      onClick={(event) => event.currentTarget.form?.reportValidity() && checking.run(check)}
    >
      Check
    </button>
  )
  return (
    <FormDialog
      title={latest === null ? 'Register a schema' : 'Register a new version'}
      shape="wide"
      submit="Register"
      actions={checkButton}
      onSubmit={register}
      onClose={onClose}
    >
      {latest === null && (
        <div class="fields">
          <TextField
            label="Subject"
            placeholder="TOPIC-value"
            required
            autofocus
            value={draft.subject}
            onChange={(text) => change({ subject: text })}
          />
          <SelectField<string>
            label="Type"
            choices={schemaTypes}
            value={draft.schemaType}
            onChange={(schemaType) => change({ schemaType })}
          />
        </div>
      )}
      <CodeField
        label="Schema"
        rows={14}
        required
        placeholder={examples[draft.schemaType] ?? ''}
        value={draft.schema}
        onChange={(text) => change({ schema: text })}
      />
      <ReferenceFields
        references={draft.references}
        onChange={(changed) => change({ references: changed })}
      />
      <ErrorNotice error={checking.error} />
      {verdict?.draft === draft && (
        <>
          <Verdict problems={verdict.problems} />
          {latest !== null && (
            <Diff
              before={readableSchema(latest)}
              after={indentedJson(draft.schemaType === 'AVRO' ? blankComments(schema) : schema)}
            />
          )}
        </>
      )}
    </FormDialog>
  )
}

const problemsListedMax = 20
const reveal = (element: HTMLElement | null): void => element?.scrollIntoView({ block: 'center' })

function Verdict({ problems }: { problems: readonly string[] | null }) {
  return (
    <div ref={reveal}>
      {problems === null ? (
        <Notice tone="good">The schema is valid and compatible.</Notice>
      ) : (
        <Notice tone="bad">
          <b>The registry would reject this schema.</b>
          <ul>
            {problems.slice(0, problemsListedMax).map((problem) => (
              <li key={problem}>
                <Text value={problem} lengthMax={600} />
              </li>
            ))}
          </ul>
          {problems.length > problemsListedMax &&
            `And ${plural(problems.length - problemsListedMax, 'more problem')}.`}
        </Notice>
      )}
    </div>
  )
}

function ReferenceFields({
  references,
  onChange,
}: {
  references: readonly Reference[]
  onChange: (references: readonly Reference[]) => void
}) {
  return (
    <fieldset>
      <legend>References</legend>
      {references.map((reference, at) => {
        const field = (name: keyof Reference, title: string) => ({
          label: `${title} of reference ${at + 1}`,
          isLabelHidden: true,
          placeholder: title,
          required: true,
          value: reference[name],
          onChange: (text: string) => onChange(references.with(at, { ...reference, [name]: text })),
        })
        return (
          <div key={at} class="reference-row">
            <TextField {...field('name', 'Name')} />
            <TextField {...field('subject', 'Subject')} />
            <NumberField {...field('version', 'Version')} min={1} />
            <button
              type="button"
              class="quiet"
              aria-label={`Remove reference ${at + 1}`}
              onClick={() => onChange(references.toSpliced(at, 1))}
            >
              <Icon name="close" />
            </button>
          </div>
        )
      })}
      <button
        type="button"
        class="small"
        onClick={() => onChange([...references, { name: '', subject: '', version: '1' }])}
      >
        <Icon name="plus" /> Add reference
      </button>
    </fieldset>
  )
}
