/** The quotas of users, client ids and IP addresses. */

import { useState } from 'preact/hooks'
import { parseAmount, unitOf } from '../../../base/units.ts'
import { call, type ResponseFrom, useRoute } from '../../api/call.ts'
import { ApiError } from '../../api/request.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { formatSize } from '../../text/format.ts'
import { DeleteButton } from '../../ui/delete-button.tsx'
import { DialogButton, FormDialog } from '../../ui/dialog.tsx'
import { Checkbox, type Choices, SelectField, TextField } from '../../ui/fields.tsx'
import { Fresh } from '../../ui/fresh.tsx'
import { Badge, Empty } from '../../ui/states.tsx'
import type { Column } from '../../ui/table.tsx'
import { Text } from '../../ui/text.tsx'
import { showToast } from '../../ui/toast.tsx'
import { currentListQuery, ManagedList } from './managed-list.tsx'

type EntityQuotas = ResponseFrom<'GET /api/quotas'>['items'][number]
type Entity = EntityQuotas['entity']
type QuotaKey = keyof EntityQuotas['quotas']
/** The texts of the fields that the user has edited. */
type Edits = Partial<Record<QuotaKey, string>>

interface QuotaKind {
  readonly key: QuotaKey
  readonly label: string
  readonly format: (value: number) => string
}

const clientQuotas: readonly QuotaKind[] = [
  {
    key: 'producer_byte_rate',
    label: 'Produced bytes per second',
    format: (n) => `Produce ${formatSize(n)}/s`,
  },
  {
    key: 'consumer_byte_rate',
    label: 'Consumed bytes per second',
    format: (n) => `Consume ${formatSize(n)}/s`,
  },
  { key: 'request_percentage', label: 'Request time in percent', format: (n) => `Request time ${n}%` },
  {
    key: 'controller_mutation_rate',
    label: 'Partition mutations per second',
    format: (n) => `${n} mutations/s`,
  },
]
const ipQuotas: readonly QuotaKind[] = [
  {
    key: 'connection_creation_rate',
    label: 'New connections per second',
    format: (n) => `${n} connections/s`,
  },
]
const kindsOf = ({ ip }: Entity) => (ip === undefined ? clientQuotas : ipQuotas)

const parts = [
  { field: 'user', label: 'User', noun: 'user' },
  { field: 'clientId', label: 'Client id', noun: 'client id' },
  { field: 'ip', label: 'IP address', noun: 'IP address' },
] as const

const textOf = (entity: Entity): string =>
  parts
    .filter(({ field }) => field in entity)
    .map(({ field, noun }) => (entity[field] === null ? `default ${noun}` : `${noun} '${entity[field]}'`))
    .join(', ')

const columns: readonly Column<EntityQuotas>[] = [
  {
    title: 'Applies to',
    cell: ({ entity }) => (
      <b class="row-name">
        <Text value={textOf(entity)} />
      </b>
    ),
  },
  {
    title: 'Limits per broker',
    layout: 'wrap',
    cell: ({ entity, quotas }) => (
      <span class="badges">
        {kindsOf(entity).map(
          ({ key, format }) => quotas[key] !== undefined && <Badge key={key}>{format(quotas[key])}</Badge>,
        )}
      </span>
    ),
  },
  { title: 'Actions', cell: (row) => <Actions row={row} /> },
]

export function QuotasTab() {
  const list = useRoute('GET /api/quotas', { query: currentListQuery() }, { keepsValue: true })
  return (
    <ManagedList
      label="Quotas"
      list={list}
      columns={columns}
      addButton={
        <DialogButton label="Set quota" route="PATCH /api/quotas" icon="plus" class="primary">
          {(close) => <QuotaDialog onClose={close} />}
        </DialogButton>
      }
      empty={<Empty title="No quotas yet">A quota limits how fast a client may use each broker.</Empty>}
    />
  )
}

function Actions({ row }: { row: EntityQuotas }) {
  const { entity } = row
  const name = textOf(entity)
  const load = async (): Promise<EntityQuotas> => {
    const search = entity.user ?? entity.clientId ?? entity.ip ?? ''
    const { items, total } = await call('GET /api/quotas', { query: { search, limit: 1000 } })
    const current = items.find((one) => textOf(one.entity) === name)
    if (current === undefined && total === items.length)
      throw new ApiError(404, 'This quota has been deleted.')
    return current ?? row
  }
  const remove = async (current: EntityQuotas): Promise<void> => {
    const quotas = Object.fromEntries(Object.keys(current.quotas).map((key) => [key, null]))
    await call('PATCH /api/quotas', { body: { entity, quotas } })
    showToast('Deleted the quota.')
    reloadQueries()
  }
  return (
    <div class="row-actions">
      <DialogButton label="Edit" route="PATCH /api/quotas" description={`Edit quota: ${name}`} class="small">
        {(close) => (
          <Fresh title="Set a quota" load={load} onClose={close}>
            {(current) => <QuotaDialog existing={current} onClose={close} />}
          </Fresh>
        )}
      </DialogButton>
      <DeleteButton kind="quota" route="PATCH /api/quotas" rowName={name} load={load} onDelete={remove}>
        {() => (
          <>
            This removes the limits of the{' '}
            <b>
              <Text value={name} />
            </b>
            . A more general quota then applies, if there is one.
          </>
        )}
      </DeleteButton>
    </div>
  )
}

/** Sends only the limits that have changed, so that it does not undo what somebody else has set. */
function QuotaDialog({ existing, onClose }: { existing?: EntityQuotas; onClose: () => void }) {
  const [entity, setEntity] = useState<Entity>(existing?.entity ?? { user: '' })
  const [edits, setEdits] = useState<Edits>({})
  const fields = kindsOf(entity).map((kind) => {
    const before = String(existing?.quotas[kind.key] ?? '')
    const text = edits[kind.key] ?? before
    const amount = parseAmount(text, unitOf(kind.key))
    return { ...kind, before, text, amount, isValid: text === '' || Number.isFinite(amount) }
  })
  const changed = fields.filter(({ text, before }) => text !== before)
  const save = async (): Promise<void> => {
    const quotas = Object.fromEntries(changed.map(({ key, amount }) => [key, amount]))
    await call('PATCH /api/quotas', { body: { entity: existing?.entity ?? trimmed(entity), quotas } })
    showToast('Saved the quota.')
    reloadQueries()
  }
  return (
    <FormDialog
      title="Set a quota"
      submit="Save"
      canSubmit={changed.length > 0 && changed.every(({ isValid }) => isValid)}
      onSubmit={save}
      onClose={onClose}
    >
      {existing === undefined ? (
        <EntityFields entity={entity} onChange={setEntity} />
      ) : (
        <p>
          For the <Text value={textOf(entity)} />, on each broker.
        </p>
      )}
      {fields.map(({ key, label, format, text, amount }) => (
        <TextField
          key={key}
          label={label}
          hint={text === '' ? key : amount === null ? adviceFor(key) : format(amount)}
          placeholder="Not set"
          value={text}
          onChange={(value) => setEdits({ ...edits, [key]: value })}
        />
      ))}
    </FormDialog>
  )
}

const adviceFor = (key: QuotaKey): string =>
  unitOf(key) === null ? 'Enter a number.' : 'Enter a number, or a size such as 10MiB or 500kB.'

const trimmed = (entity: Entity): Entity =>
  Object.fromEntries(Object.entries(entity).map(([field, name]) => [field, name?.trim() ?? null]))

/** The combinations of an entity's fields that Kafka accepts. */
const shapes: Choices<string> = [
  ['user', 'A user'],
  ['clientId', 'A client id'],
  ['user,clientId', 'A client id of a user'],
  ['ip', 'An IP address'],
]

/** The default is an explicit choice, so that a forgotten name does not throttle everybody. */
function EntityFields({ entity, onChange }: { entity: Entity; onChange: (entity: Entity) => void }) {
  return (
    <>
      <SelectField
        label="Applies to"
        choices={shapes}
        value={Object.keys(entity).join()}
        onChange={(shape) => onChange(Object.fromEntries(shape.split(',').map((field) => [field, ''])))}
      />
      {parts
        .filter(({ field }) => field in entity)
        .map(({ field, label, noun }) => (
          <div key={field}>
            <TextField
              label={label}
              required
              disabled={entity[field] === null}
              value={entity[field] ?? ''}
              onChange={(name) => onChange({ ...entity, [field]: name })}
            />
            <Checkbox
              label={`The default for each ${noun}`}
              value={entity[field] === null}
              onChange={(isDefault) => onChange({ ...entity, [field]: isDefault ? null : '' })}
            />
          </div>
        ))}
    </>
  )
}
