/** One subject: any of its versions, and the differences between two of them. */

import { choiceParameter, integerParameter, linkTo, linkWith, navigate } from '../../address.ts'
import { call, useRoute } from '../../api/call.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { formatCount, plural } from '../../text/format.ts'
import { CopyButton } from '../../ui/copy-button.tsx'
import { DeleteButton } from '../../ui/delete-button.tsx'
import { DialogButton } from '../../ui/dialog.tsx'
import { SelectField } from '../../ui/fields.tsx'
import { Fresh } from '../../ui/fresh.tsx'
import { Card, Page, Stat, Stats, Tabs } from '../../ui/page.tsx'
import { Badge, Empty, Loaded } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { CodeBlock, NameLink, Text } from '../../ui/text.tsx'
import { showToast } from '../../ui/toast.tsx'
import { Compatibility } from './compatibility.tsx'
import { Diff } from './diff.tsx'
import { RegisterDialog } from './register.tsx'
import {
  isJsonSchemaText,
  readableSchema,
  type SchemaVersion,
  schemaTypeTitle,
  versionRoute,
} from './schema.ts'

const tabs = ['schema', 'compare'] as const

interface SubjectProps {
  readonly subject: string
  /** Ascending, and never empty. */
  readonly versions: readonly number[]
}

const useVersion = (subject: string, version: number | 'latest') =>
  useRoute(versionRoute, { params: { subject, version: String(version) } }, { keepsValue: true })

const versionsOf = (subject: string) => call('GET /subjects/:subject/versions', { params: { subject } })

export function SubjectPage({ subject }: { subject: string }) {
  const versions = useRoute('GET /subjects/:subject/versions', { params: { subject } })
  const latest = useVersion(subject, 'latest').value
  const tab = choiceParameter('tab', tabs)
  const remove = async (): Promise<void> => {
    await call('DELETE /subjects/:subject', { params: { subject } })
    showToast(`Deleted subject ${subject}.`)
    navigate(linkTo('schemas'))
  }
  const actions = latest && versions.value && (
    <>
      <DeleteButton
        kind="subject"
        route="DELETE /subjects/:subject"
        load={() => versionsOf(subject)}
        onDelete={remove}
      >
        {(all) => (
          <>
            This deletes{' '}
            <b>
              <Text value={subject} />
            </b>{' '}
            and its {plural(all.length, 'version')}. Producers that look their schema up in it will fail.
            Stored records can still be decoded.
          </>
        )}
      </DeleteButton>
      <DialogButton label="New version" route="POST /subjects/:subject/versions" icon="plus" class="primary">
        {(close) => (
          <Fresh
            title="Register a new version"
            load={() => call(versionRoute, { params: { subject, version: 'latest' } })}
            onClose={close}
          >
            {(current) => <RegisterDialog latest={current} onClose={close} />}
          </Fresh>
        )}
      </DialogButton>
    </>
  )
  return (
    <Page
      title={subject}
      parent="Schemas"
      badges={latest && <Badge tone="info">{schemaTypeTitle(latest.schemaType)}</Badge>}
      actions={actions}
    >
      <Loaded query={versions}>
        {(all) => (
          <>
            <Stats>
              <Stat label="Versions">{formatCount(all.length)}</Stat>
              <Stat label="Latest version">{all.at(-1)}</Stat>
              <Stat label="Compatibility">
                <Compatibility subject={subject} />
              </Stat>
            </Stats>
            <Tabs ids={tabs} current={tab} />
            {tab === 'schema' ? (
              <SchemaTab subject={subject} versions={all} />
            ) : (
              <CompareTab subject={subject} versions={all} />
            )}
          </>
        )}
      </Loaded>
    </Page>
  )
}

function VersionField({
  label,
  name,
  value,
  versions,
}: {
  label: string
  name: string
  value: number
  versions: readonly number[]
}) {
  return (
    <SelectField
      label={label}
      isLabelHidden
      choices={versions.toReversed().map((version) => [`${version}`, `Version ${version}`])}
      value={`${value}`}
      onChange={(version) => navigate(linkWith({ [name]: version }))}
    />
  )
}

function SchemaTab({ subject, versions }: SubjectProps) {
  const version = integerParameter('version') ?? versions.at(-1) ?? 1
  const schema = useVersion(subject, version)
  const remove = async (all: readonly number[]): Promise<void> => {
    await call('DELETE /subjects/:subject/versions/:version', {
      params: { subject, version: String(version) },
    })
    showToast(`Deleted version ${version}.`)
    navigate(all.length === 1 ? linkTo('schemas') : linkWith({ version: null }))
    reloadQueries()
  }
  const controls = (
    <>
      <VersionField label="Version" name="version" value={version} versions={versions} />
      {schema.value !== null && (
        <>
          <CopyButton label="Copy" text={readableSchema(schema.value)} />
          <DeleteButton
            kind="version"
            route="DELETE /subjects/:subject/versions/:version"
            isSmall
            load={() => versionsOf(subject)}
            onDelete={remove}
          >
            {(all) => (
              <>
                This deletes version {version}
                {all.every((one) => one === version) && ', and with it the subject'}. Producers that look it
                up will fail. Stored records can still be decoded.
              </>
            )}
          </DeleteButton>
        </>
      )}
    </>
  )
  return (
    <>
      <Card title={schema.value === null ? 'Schema' : `Schema id ${schema.value.id}`} aside={controls}>
        <Loaded query={schema}>
          {(loaded) => (
            <div class="card-body">
              <CodeBlock label="Schema text" text={loaded.schema} isJson={isJsonSchemaText(loaded)} />
            </div>
          )}
        </Loaded>
      </Card>
      {schema.value !== null && <Attachments schema={schema.value} />}
    </>
  )
}

function Attachments({ schema: { references = [], metadata, ruleSet } }: { schema: SchemaVersion }) {
  const documents = Object.entries({ Metadata: metadata, Rules: ruleSet }).filter(([, document]) => document)
  return (
    <>
      {references.length > 0 && (
        <Card title="References">
          <Table
            label="References"
            rows={references}
            keyOf={({ name }) => name}
            columns={[
              { title: 'Name', layout: 'fill', cell: ({ name }) => <Text value={name} /> },
              {
                title: 'Subject',
                cell: ({ subject, version }) => (
                  <span class="clip">
                    <NameLink section="schemas" name={subject} parameters={{ version }} />
                  </span>
                ),
              },
              { title: 'Version', layout: 'number', cell: ({ version }) => version },
            ]}
          />
        </Card>
      )}
      {documents.map(([title, document]) => (
        <Card key={title} title={title}>
          <div class="card-body">
            <CodeBlock label={`${title} as JSON`} text={JSON.stringify(document)} isJson />
          </div>
        </Card>
      ))}
    </>
  )
}

function CompareTab({ subject, versions }: SubjectProps) {
  const to = integerParameter('to') ?? versions.at(-1) ?? 1
  const from = integerParameter('from') ?? versions.findLast((version) => version < to) ?? to
  const [before, after] = [useVersion(subject, from), useVersion(subject, to)]
  if (versions.length === 1) {
    return (
      <div class="card">
        <Empty title="Nothing to compare" icon="schemas">
          This subject has only one version.
        </Empty>
      </div>
    )
  }
  const controls = (
    <>
      <VersionField label="From version" name="from" value={from} versions={versions} />
      <span class="muted">to</span>
      <VersionField label="To version" name="to" value={to} versions={versions} />
    </>
  )
  return (
    <Card title="Changes" aside={controls}>
      <Loaded query={before}>
        {(old) => (
          <Loaded query={after}>
            {(current) => (
              <div class="card-body">
                <Diff before={readableSchema(old)} after={readableSchema(current)} />
              </div>
            )}
          </Loaded>
        )}
      </Loaded>
    </Card>
  )
}
