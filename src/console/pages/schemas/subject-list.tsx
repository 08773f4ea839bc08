/** All subjects of the schema registry. */
import { useRoute } from '../../api/call.ts'
import { formatCount, plural, unknownValue } from '../../text/format.ts'
import { DialogButton } from '../../ui/dialog.tsx'
import { Filter, filtered } from '../../ui/fields.tsx'
import { Page } from '../../ui/page.tsx'
import { Empty, Loaded, NoneListed } from '../../ui/states.tsx'
import { currentPaging, PagedTable } from '../../ui/table.tsx'
import { NameLink } from '../../ui/text.tsx'
import { RegisterDialog } from './register.tsx'
import { schemaTypeTitle } from './schema.ts'

export function SubjectList() {
  const subjects = useRoute('GET /subjects', {})
  // This lists only the subjects that the caller may read, and may be large, so the table does not wait for it.
  const schemas = useRoute('GET /schemas', { query: { latestOnly: true, subjectPrefix: ':*:' } })
  const latest = new Map(schemas.value?.map((schema) => [schema.subject, schema]))
  const rows = filtered(subjects.value ?? [], (subject) => subject).map((subject) => {
    const found = latest.get(subject)
    return {
      subject,
      type: found === undefined ? unknownValue : schemaTypeTitle(found.schemaType),
      version: found?.version,
      id: found?.id,
    }
  })
  const register = (
    <DialogButton
      label="Register schema"
      route="POST /subjects/:subject/versions"
      icon="plus"
      class="primary"
    >
      {(close) => <RegisterDialog latest={null} onClose={close} />}
    </DialogButton>
  )
  return (
    <Page title="Schemas" actions={register}>
      <div class="toolbar">
        <Filter label="Filter by subject" />
        {subjects.value !== null && <span class="end muted">{plural(rows.length, 'subject')}</span>}
      </div>
      <Loaded query={subjects}>
        {(all) => (
          <div class="card">
            <PagedTable
              label="Subjects"
              rows={rows}
              keyOf={({ subject }) => subject}
              paging={currentPaging({ defaultSort: 'subject' })}
              empty={
                all.length === 0 ? (
                  <NoneListed what="schemas" icon="schemas">
                    Register one here, or point a serializer at {location.origin}.
                  </NoneListed>
                ) : (
                  <Empty title="No subject matches the filter" icon="search" />
                )
              }
              columns={[
                {
                  title: 'Subject',
                  layout: 'fill',
                  sortBy: 'subject',
                  cell: ({ subject }) => <NameLink section="schemas" name={subject} />,
                },
                { title: 'Type', sortBy: 'type', cell: ({ type }) => type },
                {
                  title: 'Version',
                  layout: 'number',
                  sortBy: 'version',
                  cell: ({ version }) => formatCount(version),
                },
                {
                  title: 'Schema id',
                  layout: 'number',
                  isOptional: true,
                  sortBy: 'id',
                  cell: ({ id }) => id ?? unknownValue,
                },
              ]}
            />
          </div>
        )}
      </Loaded>
    </Page>
  )
}
