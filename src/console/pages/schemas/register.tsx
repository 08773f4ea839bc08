/** Checks and registers a schema, as the first version of a subject or as its next one. */

import { useState } from 'preact/hooks'
import { blankComments } from '../../../base/json-comments.ts'
import { linkTo, navigate } from '../../address.ts'
import { call, orUnknown } from '../../api/call.ts'
import { asApiError } from '../../api/request.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { plural } from '../../text/format.ts'
import { indentedJson } from '../../text/json.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { CodeField, NumberField, SelectField, TextField } from '../../ui/fields.tsx'
import { Icon } from '../../ui/icon.tsx'
import { Notice } from '../../ui/states.tsx'
import { Text } from '../../ui/text.tsx'
import { showToast } from '../../ui/toast.tsx'
import { Diff } from './diff.tsx'
import { readableSchema, type SchemaVersion, schemaTypes, versionRoute } from './schema.ts'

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
  /** A subject that was entered as a new one, but exists. The user has been told. */
  const [taken, setTaken] = useState<SchemaVersion | null>(null)
  const change = (part: Partial<Draft>): void => setDraft({ ...draft, ...part })
  const subject = latest?.subject ?? draft.subject.trim()
  const { schema } = draft
  const references = draft.references.map((reference) => ({
    ...reference,
    version: Number(reference.version),
  }))
  const sent = { params: { subject }, body: { schema, schemaType: draft.schemaType, references } }

  const isTaken = taken?.subject === subject

  const check = async (): Promise<boolean> => {
    setVerdict(null)
    const result = await call('POST /compatibility/subjects/:subject/versions', {
      ...sent,
      query: { verbose: true },
    })
    setVerdict({ draft, problems: result.is_compatible ? null : (result.messages ?? []) })
    return result.is_compatible
  }
  const register = async (): Promise<'stay open' | undefined> => {
    setVerdict(null)
    const lookUp = () => orUnknown(call('POST /subjects/:subject', sent))
    const before = latest ?? (await orUnknown(call(versionRoute, { params: { subject, version: 'latest' } })))
    if (latest === null && before !== null && !isTaken && (await lookUp()) === null) {
      setTaken(before)
      return 'stay open'
    }
    try {
      const { id } = await call('POST /subjects/:subject/versions', sent)
      showToast(outcomeOf(id, (await lookUp())?.version, before?.version))
    } catch (error) {
      // The check lists the problems of an incompatible schema, whereas this error also quotes the earlier schema.
      if (asApiError(error).status !== 409 || (await orUnknown(check())) !== false) throw error
      return 'stay open'
    }
    navigate(linkTo('schemas', subject))
    reloadQueries()
    return undefined
  }
  return (
    <FormDialog
      title={latest === null ? 'Register a schema' : 'Register a new version'}
      shape="wide"
      submit={isTaken ? 'Add a version' : 'Register'}
      secondary={{ label: 'Check', run: check }}
      onSubmit={register}
      onClose={onClose}
    >
      {latest === null && (
        <div class="fields">
          <TextField
            label="Subject"
            placeholder="TOPIC-value"
            pattern=".*\S.*"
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
      {isTaken && (
        <Notice tone="warning">
          This subject exists, and version {taken.version} is its latest. Add a version to it, or enter a
          different subject.
        </Notice>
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

/** The registry responds in the same way whether it has added a version or already had the schema. */
function outcomeOf(id: number, version: number | undefined, latestBefore = 0): string {
  if (version === undefined) return `The subject has this schema, with id ${id}.`
  if (version > latestBefore) return `Registered version ${version}, with schema id ${id}.`
  return version === latestBefore
    ? 'This schema is already the latest version.'
    : `This schema is already version ${version}. Version ${latestBefore} remains the latest.`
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
