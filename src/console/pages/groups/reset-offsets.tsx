/** Resets the offsets of a group. The reset is offered only for the choices that have been previewed. */

import { useState } from 'preact/hooks'
import { call, type RequestTo, type ResponseFrom } from '../../api/call.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { formatCount, isKnown, plural, sum } from '../../text/format.ts'
import { FormDialog } from '../../ui/dialog.tsx'
import { NumberField, SelectField, TextField, TimeField } from '../../ui/fields.tsx'
import { checkUnchanged } from '../../ui/fresh.tsx'
import { Notice } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { Count } from '../../ui/text.tsx'
import { showToast } from '../../ui/toast.tsx'

const route = 'POST /api/groups/:group/reset-offsets'
type Reset = RequestTo<typeof route>['body']
type Changes = ResponseFrom<typeof route>
type Group = ResponseFrom<'GET /api/groups/:group'>

const targets = [
  ['beginning', 'The beginning'],
  ['end', 'The end'],
  ['time', 'A time'],
  ['offset', 'An offset'],
  ['shift', 'A shift'],
] as const

interface ResetForm {
  readonly target: (typeof targets)[number][0]
  /** The time, the offset or the shift. */
  readonly amount: string
  readonly topic: string
  readonly partition: string
}

function resetOf({ target, amount, topic, partition }: ResetForm): Reset {
  const to = {
    beginning: 'beginning' as const,
    end: 'end' as const,
    time: { timestamp: Date.parse(amount) },
    offset: Number(amount),
    shift: { shiftBy: Number(amount) },
  }[target]
  if (topic === '') return { to }
  return partition === ''
    ? { to, topics: [topic] }
    : { to, partitions: [{ topic, partition: Number(partition) }] }
}

/**
 * The targets are left out, because the beginning and the end of a topic with traffic move all the time.
 * The reset goes to those that were shown.
 */
const startingPoints = (changes: Changes): string[] =>
  changes.map(({ topic, partition, from }) => `${topic}/${partition}/${from}`).sort()

export function ResetOffsets({ group, onClose }: { group: Group; onClose: () => void }) {
  const [form, setForm] = useState<ResetForm>({ target: 'beginning', amount: '', topic: '', partition: '' })
  const [preview, setPreview] = useState<{ form: ResetForm; changes: Changes } | null>(null)
  const changes = preview?.form === form ? preview.changes : null
  const change = (part: Partial<ResetForm>): void => setForm({ ...form, ...part })
  const topics = [...new Set(group.partitions.map(({ topic }) => topic))]
  const send = (step: Pick<Reset, 'dryRun' | 'previewed'>) =>
    call(route, { params: { group: group.groupId }, body: { ...resetOf(form), ...step } })
  const submit = async (): Promise<'stay open' | undefined> => {
    // A reset would create the group again if it has been deleted.
    await call('GET /api/groups/:group', { params: { group: group.groupId } })
    const current = await send({ dryRun: true })
    setPreview({ form, changes: current })
    if (changes === null) return 'stay open'
    checkUnchanged(startingPoints(changes), startingPoints(current))
    showToast(`Reset the offsets of ${plural((await send({ previewed: changes })).length, 'partition')}.`)
    reloadQueries()
    return undefined
  }
  const amount = { value: form.amount, onChange: (text: string) => change({ amount: text }) }
  const isActive = group.members.length > 0
  return (
    <FormDialog
      title="Reset offsets"
      shape="wide"
      submit={changes === null ? 'Preview' : `Reset ${plural(changes.length, 'partition')}`}
      isDestructive={changes !== null}
      canSubmit={changes === null || (changes.length > 0 && !isActive)}
      onSubmit={submit}
      onClose={onClose}
    >
      {isActive && (
        <Notice tone="warning">
          The group has {plural(group.members.length, 'member')}. Stop its consumers before you reset its
          offsets.
        </Notice>
      )}
      <div class="fields">
        {topics.length === 0 ? (
          <TextField label="Topic" required value={form.topic} onChange={(topic) => change({ topic })} />
        ) : (
          <SelectField
            label="Topic"
            choices={[['', 'All topics'], ...topics.map((topic) => [topic, topic] as const)]}
            value={form.topic}
            onChange={(topic) => change({ topic, partition: '' })}
          />
        )}
        {form.topic !== '' && (
          <NumberField
            label="Partition"
            min={0}
            placeholder="All"
            value={form.partition}
            onChange={(partition) => change({ partition })}
          />
        )}
        <SelectField
          label="Reset to"
          choices={targets}
          value={form.target}
          onChange={(target) => change({ target, amount: '' })}
        />
        {form.target === 'time' && <TimeField label="Local time" {...amount} />}
        {form.target === 'offset' && <NumberField label="Offset" required min={0} {...amount} />}
        {form.target === 'shift' && (
          <NumberField label="Shift by" hint="Negative goes back." required {...amount} />
        )}
      </div>
      {changes !== null && <Preview changes={changes} isShare={group.type === 'share'} />}
    </FormDialog>
  )
}

const previewRowsMax = 200

function Preview({ changes, isShare }: { changes: Changes; isShare: boolean }) {
  // The group cannot read deleted records anyway, so it does not skip them.
  const shifts = changes
    .filter(({ from }) => isKnown(from))
    .map(({ from, to, start }) => to - Math.max(from, start))
  // `sum` leaves out negative numbers.
  const [skipped, repeated] = [sum(shifts), sum(shifts.map((shift) => -shift))]
  return (
    <>
      <Notice tone={skipped > 0 ? 'warning' : 'info'}>
        The group would read <b>{plural(repeated, 'record')}</b> again and skip{' '}
        <b>{plural(skipped, 'record')}</b>.{' '}
        {isShare && 'Acknowledgements and delivery counts after the start offset would be discarded. '}
        Nothing has changed yet.
      </Notice>
      <div class="card">
        <Table
          label="Preview"
          rows={changes.slice(0, previewRowsMax)}
          keyOf={({ topic, partition }) => `${topic}/${partition}`}
          columns={[
            { title: 'Topic', layout: 'fill', cell: ({ topic }) => topic },
            { title: 'Partition', layout: 'number', cell: ({ partition }) => partition },
            { title: 'Now', layout: 'number', cell: ({ from }) => formatCount(from) },
            { title: 'After', layout: 'number', cell: ({ to }) => <b>{formatCount(to)}</b> },
            {
              title: 'Lag after',
              layout: 'number',
              isOptional: true,
              cell: ({ to, end }) => <Count value={end - to} />,
            },
          ]}
        />
        {changes.length > previewRowsMax && (
          <p class="pager">And {formatCount(changes.length - previewRowsMax)} more partitions.</p>
        )}
      </div>
    </>
  )
}
