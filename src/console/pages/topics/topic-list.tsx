/** All topics, which the broker filters, sorts and pages. */

import { useState } from 'preact/hooks'
import { isLimitedSnapshotPolicy } from '../../../base/cleanup-policy.ts'
import { linkTo, navigate, parameter, replaceParameters } from '../../address.ts'
import { call, type ResponseFrom, useRoute } from '../../api/call.ts'
import { defaultPollMs } from '../../api/use-query.ts'
import { formatCount, plural, timeUnits, unknownValue } from '../../text/format.ts'
import { DialogButton, FormDialog } from '../../ui/dialog.tsx'
import { Checkbox, currentFilter, Filter, NumberField, SelectField, TextField } from '../../ui/fields.tsx'
import { Page } from '../../ui/page.tsx'
import { Badge, Empty, Loaded, NoneListed, Unreported } from '../../ui/states.tsx'
import { type Column, currentPaging, TablePage } from '../../ui/table.tsx'
import { Count, NameLink, Rate, TieredSize } from '../../ui/text.tsx'
import { showToast } from '../../ui/toast.tsx'
import { cleanupPolicies, limitValue } from '../retention/policy.ts'
import { LimitField } from '../retention/policy-form.tsx'

type TopicStats = ResponseFrom<'GET /api/stats/topics'>['items'][number]

const columns: readonly Column<TopicStats>[] = [
  { title: 'Topic', layout: 'fill', sortBy: 'name', cell: (topic) => <TopicName topic={topic} /> },
  { title: 'Cleanup', isOptional: true, cell: ({ cleanupPolicy = unknownValue }) => cleanupPolicy || 'none' },
  {
    title: 'Partitions',
    layout: 'number',
    isOptional: true,
    sortBy: 'partitions',
    cell: (topic) => formatCount(topic.partitions),
  },
  {
    title: 'Replicas',
    layout: 'number',
    isOptional: true,
    sortBy: 'replicationFactor',
    cell: (topic) => topic.replicationFactor,
  },
  { title: 'Records', layout: 'number', sortBy: 'records', cell: (topic) => <Count value={topic.records} /> },
  { title: 'Size', layout: 'number', sortBy: 'bytes', cell: (topic) => <TieredSize {...topic} /> },
  {
    title: 'Records/s',
    layout: 'number',
    isOptional: true,
    sortBy: 'recordsInPerSecond',
    cell: (topic) => <Rate value={topic.recordsInPerSecond} />,
  },
]

/** The overview links to the last two, which have no column. */
const sortFields = [
  ['topic', 'name'],
  ['partitions', 'partitions'],
  ['replicas', 'replicationFactor'],
  ['records', 'records'],
  ['size', 'bytes'],
  ['records-s', 'recordsInPerSecond'],
  ['leaderless', 'leaderlessPartitions'],
  ['under-replicated', 'underReplicatedPartitions'],
] as const

export function TopicList() {
  const paging = currentPaging({ defaultSort: 'topic' })
  const internal = parameter('internal') === 'true'
  const search = currentFilter()
  const query = {
    search,
    internal,
    sort: new Map<string, (typeof sortFields)[number][1]>(sortFields).get(paging.sort) ?? 'name',
    order: paging.isDescending ? 'desc' : 'asc',
    offset: paging.offset,
    limit: paging.limit,
  } as const
  const topics = useRoute('GET /api/stats/topics', { query }, { pollMs: defaultPollMs, keepsValue: true })
  const create = (
    <DialogButton label="Create topic" route="POST /api/topics" icon="plus" class="primary">
      {(close) => <CreateTopic onClose={close} />}
    </DialogButton>
  )
  return (
    <Page title="Topics" actions={create}>
      <div class="toolbar">
        <Filter label="Filter by name" />
        <Checkbox
          label="Show internal topics"
          value={internal}
          onChange={(isShown) => replaceParameters({ internal: isShown ? 'true' : null, page: null })}
        />
        {topics.value !== null && <span class="end muted">{plural(topics.value.total, 'topic')}</span>}
      </div>
      <Loaded query={topics}>
        {({ items, total, unreportedBrokers }) => (
          <>
            <Unreported brokers={unreportedBrokers} />
            <div class="card">
              <TablePage
                label="Topics"
                columns={columns}
                rows={items}
                keyOf={({ name }) => name}
                paging={paging}
                total={total}
                isStale={topics.isLoading}
                empty={
                  search === '' ? (
                    <NoneListed what="topics" />
                  ) : (
                    <Empty title="No topic matches the filter" icon="search" />
                  )
                }
              />
            </div>
          </>
        )}
      </Loaded>
    </Page>
  )
}

function TopicName({ topic }: { topic: TopicStats }) {
  return (
    <>
      <NameLink section="topics" name={topic.name} />
      {topic.isInternal && <Badge>Internal</Badge>}
      <PartitionProblems
        leaderless={topic.leaderlessPartitions}
        underReplicated={topic.underReplicatedPartitions}
      />
    </>
  )
}

export function PartitionProblems({
  leaderless,
  underReplicated,
}: {
  leaderless: number
  underReplicated: number
}) {
  return (
    <>
      {leaderless > 0 && <Badge tone="bad">{formatCount(leaderless)} without a leader</Badge>}
      {underReplicated > 0 && <Badge tone="warning">{formatCount(underReplicated)} under-replicated</Badge>}
    </>
  )
}

function CreateTopic({ onClose }: { onClose: () => void }) {
  const [name, setName] = useState('')
  const [partitions, setPartitions] = useState('')
  const [replicas, setReplicas] = useState('')
  const [policy, setPolicy] = useState('')
  const [retention, setRetention] = useState({ amount: '', unit: 'd' })
  const hasRetention = policy === '' || policy.includes('delete')
  const create = async (): Promise<void> => {
    const body = {
      name: name.trim(),
      ...(partitions === '' ? {} : { partitions: Number(partitions) }),
      ...(replicas === '' ? {} : { replicationFactor: Number(replicas) }),
      configs: {
        ...(policy !== '' && { 'cleanup.policy': policy }),
        ...(hasRetention && retention.amount !== '' && { 'retention.ms': limitValue(retention, timeUnits) }),
      },
    }
    await call('POST /api/topics', { body })
    showToast(`Created topic ${body.name}.`)
    navigate(linkTo('topics', body.name))
  }
  return (
    <FormDialog title="Create a topic" submit="Create" onSubmit={create} onClose={onClose}>
      <TextField
        label="Name"
        hint="Letters, digits, periods, underscores and hyphens."
        required
        autofocus
        value={name}
        onChange={setName}
      />
      <div class="fields">
        <NumberField
          label="Partitions"
          min={1}
          placeholder="Broker default"
          value={partitions}
          onChange={setPartitions}
        />
        <NumberField
          label="Replication factor"
          min={1}
          placeholder="Broker default"
          value={replicas}
          onChange={setReplicas}
        />
      </div>
      <SelectField
        label="Cleanup policy"
        choices={[['', 'Broker default'], ...cleanupPolicies]}
        value={policy}
        onChange={setPolicy}
      />
      {hasRetention && (
        <LimitField
          label="Keep for"
          placeholder={isLimitedSnapshotPolicy(policy) ? 'No limit' : 'Default'}
          units={timeUnits}
          limit={retention}
          onChange={setRetention}
        />
      )}
    </FormDialog>
  )
}
