/** The names that hold the log of a topic with snapshots, and the state that they have saved for a key. */

import { useState } from 'preact/hooks'
import { describeHolder } from '../../../operations/retention/holds.ts'
import { call, useRoute } from '../../api/call.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { formatCount, formatTime } from '../../text/format.ts'
import { DeleteDialog } from '../../ui/delete-button.tsx'
import { DialogButton } from '../../ui/dialog.tsx'
import { TextField } from '../../ui/fields.tsx'
import { Card } from '../../ui/page.tsx'
import { Loaded } from '../../ui/states.tsx'
import { currentPaging, PagedTable } from '../../ui/table.tsx'
import { Text } from '../../ui/text.tsx'
import { showToast } from '../../ui/toast.tsx'
import type { SeenTopic } from '../topics/seen-topic.ts'
import type { PartitionTimeline } from './bar-layout.ts'

export function SnapshotNames({
  topic,
  topicId,
  partitions,
}: SeenTopic & {
  partitions: readonly PartitionTimeline[]
}) {
  const rows = partitions.flatMap(({ partition, holders = [] }) =>
    holders.map((holder) => ({ ...holder, partition })),
  )
  if (rows.length === 0 && partitions.every(({ snapshots }) => snapshots.length === 0)) return null
  const isOnlyVersion = (name: string, version: number) =>
    rows.every((row) => row.name !== name || row.version === version)
  return (
    <>
      {rows.length > 0 && (
        <Card title="Who holds the log">
          <PagedTable
            label="Names of snapshots"
            rows={rows}
            keyOf={({ name, version, partition }) => `${name}/${version}/${partition}`}
            paging={currentPaging({ prefix: 'name-', limit: 20 })}
            columns={[
              { title: 'Name', cell: ({ name }) => <Text value={name} /> },
              { title: 'Version', layout: 'number', cell: ({ version }) => version },
              { title: 'Partition', layout: 'number', cell: ({ partition }) => partition },
              {
                title: 'Holds',
                layout: 'wrap',
                cell: (holder) => [describeHolder(holder), holder.stall?.message].filter(Boolean).join('; '),
              },
              {
                title: 'Last used',
                cell: ({ usedAtMs }) => (usedAtMs === null ? 'unknown' : formatTime(usedAtMs)),
              },
              {
                title: 'Actions',
                cell: ({ name, version }) => (
                  <Retire
                    topic={topic}
                    topicId={topicId}
                    query={isOnlyVersion(name, version) ? { name } : { name, version }}
                  />
                ),
              },
            ]}
          />
        </Card>
      )}
      <KeyLookup topic={topic} />
    </>
  )
}

function Retire({ topic, topicId, query }: SeenTopic & { query: { name: string; version?: number } }) {
  const route = 'DELETE /api/topics/:topic/snapshots'
  const [kind, label] =
    query.version === undefined ? ['name', query.name] : ['version', `${query.name}/${query.version}`]
  const retire = async (): Promise<void> => {
    await call(route, { params: { topic }, query: { ...query, topicId, allowLoss: true } })
    showToast(`${label} was retired.`)
    reloadQueries()
  }
  return (
    <DialogButton label="Retire" route={route} description={`Retire ${label}`} class="destructive small">
      {(close) => (
        <DeleteDialog verb="Retire" kind={kind} typedName={label} onDelete={retire} onClose={close}>
          The snapshots of{' '}
          <b>
            <Text value={label} />
          </b>{' '}
          are deleted in all partitions, and so are the records that only it holds, including a history that
          it keeps. A state whose records are deleted cannot be rebuilt. Stop its application first.
        </DeleteDialog>
      )}
    </DialogButton>
  )
}

function KeyLookup({ topic }: { topic: string }) {
  const [typed, setTyped] = useState('')
  const [key, setKey] = useState<string | null>(null)
  const submit = (event: Event): void => {
    event.preventDefault()
    if (typed === key) reloadQueries()
    setKey(typed)
  }
  return (
    <Card title="Saved state of a key">
      <form class="card-body" onSubmit={submit}>
        <TextField
          label="Key"
          hint="Searches the newest snapshots of tables. Later events are not applied."
          value={typed}
          onChange={setTyped}
        />
        <div class="actions">
          <button type="submit">Look up</button>
        </div>
      </form>
      {key !== null && <SavedStates topic={topic} wanted={key} />}
    </Card>
  )
}

function SavedStates({ topic, wanted }: { topic: string; wanted: string }) {
  const states = useRoute('GET /api/topics/:topic/snapshots/state', {
    params: { topic },
    query: { key: wanted },
  })
  return (
    <Loaded query={states}>
      {(rows) =>
        rows.length === 0 ? (
          <p class="card-body muted">No snapshot has this key.</p>
        ) : (
          <PagedTable
            label="Saved states"
            rows={rows}
            keyOf={({ name, version }) => `${name}/${version}`}
            paging={currentPaging({ prefix: 'state-', limit: 10 })}
            columns={[
              { title: 'Name', cell: ({ name, version }) => <Text value={`${name}/${version}`} /> },
              { title: 'Partition', layout: 'number', cell: ({ partition }) => partition },
              { title: 'Offset', layout: 'number', cell: ({ offset }) => formatCount(offset) },
              { title: 'Saved', cell: ({ savedAtMs }) => formatTime(savedAtMs) },
              {
                title: 'State',
                layout: 'wrap',
                cell: ({ state }) => (
                  <code>
                    <Text value={JSON.stringify(state)} />
                  </code>
                ),
              },
            ]}
          />
        )
      }
    </Loaded>
  )
}
