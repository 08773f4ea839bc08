/** One topic: its key numbers, and a tab for each of its aspects. */
import { linkTo, navigate } from '../../address.ts'
import { call, type ResponseFrom, useRoute } from '../../api/call.ts'
import { defaultPollMs, reloadQueries } from '../../api/use-query.ts'
import { formatCount, formatRate, isKnown, plural, sum } from '../../text/format.ts'
import { DeleteButton } from '../../ui/delete-button.tsx'
import { DialogButton } from '../../ui/dialog.tsx'
import { Page, Stat, Stats, Tabs, useTab } from '../../ui/page.tsx'
import { Badge, Loaded } from '../../ui/states.tsx'
import { Size } from '../../ui/text.tsx'
import { showToast } from '../../ui/toast.tsx'
import { ProduceDialog } from '../records/produce.tsx'
import { RecordsTab } from '../records/records.tsx'
import { RetentionTab } from '../retention/retention.tsx'
import { AddPartitions } from './add-partitions.tsx'
import { ConfigsTab } from './configs.tsx'
import { ConsumersTab } from './consumers.tsx'
import { EmptyDialog } from './empty-dialog.tsx'
import { PartitionsTab, recordsIn } from './partitions.tsx'
import { PartitionProblems } from './topic-list.tsx'

type Topic = ResponseFrom<'GET /api/topics/:topic'>

const tabs = ['records', 'partitions', 'consumers', 'configs', 'retention'] as const
const tabRoutes = {
  records: ['GET /api/topics/:topic/records/page'],
  configs: ['GET /api/topics/:topic/configs'],
  retention: ['GET /api/topics/:topic/timeline'],
} as const

export function TopicPage({ topic }: { topic: string }) {
  const details = useRoute('GET /api/topics/:topic', { params: { topic } }, { pollMs: defaultPollMs })
  const tab = useTab(tabs, tabRoutes)
  const { value } = details
  return (
    <Page
      title={topic}
      parent="Topics"
      badges={value && <Badges topic={value} />}
      actions={value && !value.isInternal && <Actions key={value.topicId} topic={value} />}
    >
      <Loaded query={details}>
        {(loaded) => (
          <>
            <Totals topic={loaded} />
            <Tabs ids={tabs} current={tab} routes={tabRoutes} />
            {tab === 'records' && (
              <RecordsTab key={loaded.topicId} topic={topic} partitions={loaded.partitions.length} />
            )}
            {tab === 'partitions' && !loaded.isInternal && (
              <AddPartitions topic={topic} count={loaded.partitions.length} />
            )}
            {tab === 'partitions' && <PartitionsTab topic={topic} partitions={loaded.partitions} />}
            {tab === 'consumers' && <ConsumersTab topic={topic} />}
            {tab === 'configs' && <ConfigsTab topic={topic} />}
            {tab === 'retention' && <RetentionTab topic={topic} />}
          </>
        )}
      </Loaded>
    </Page>
  )
}

function Badges({ topic: { isInternal, partitions } }: { topic: Topic }) {
  const led = partitions.filter(({ leader }) => leader >= 0)
  return (
    <>
      {isInternal && <Badge>Internal</Badge>}
      <PartitionProblems
        leaderless={partitions.length - led.length}
        underReplicated={led.filter(({ inSync, replicas }) => inSync.length < replicas.length).length}
      />
    </>
  )
}

/** The total is unknown if any part is, because a partial sum would look exact and be wrong. */
const totalOf = (values: readonly (number | null)[]): number | null =>
  values.every(isKnown) ? sum(values) : null

function Totals({ topic: { name, partitions } }: { topic: Topic }) {
  const query = { name } as const
  const stats = useRoute('GET /api/stats/topics', { query }, { pollMs: defaultPollMs }).value?.items[0]
  return (
    <Stats>
      <Stat label="Records">{formatCount(totalOf(partitions.map(recordsIn)))}</Stat>
      <Stat label="Size">
        <Size bytes={totalOf(partitions.map(({ bytes }) => bytes))} />
      </Stat>
      {partitions.some(({ remoteBytes }) => remoteBytes !== undefined) && (
        <Stat label="Remote size">
          <Size
            bytes={totalOf(
              partitions.map(({ bytes, remoteBytes = 0 }) => (bytes === null ? null : remoteBytes)),
            )}
          />
        </Stat>
      )}
      <Stat label="Records/s">{formatRate(stats?.recordsInPerSecond)}</Stat>
      <Stat label="Partitions">{formatCount(partitions.length)}</Stat>
      <Stat label="Replicas">{formatCount(partitions[0]?.replicas.length)}</Stat>
    </Stats>
  )
}

function Actions({ topic: { name, topicId, partitions } }: { topic: Topic }) {
  const remove = async (): Promise<void> => {
    await call('DELETE /api/topics/:topic', { params: { topic: name } })
    showToast(`Deleted topic ${name}.`)
    navigate(linkTo('topics'))
  }
  const empty = async (): Promise<void> => {
    const emptied = await call('DELETE /api/topics/:topic/records', {
      params: { topic: name },
      query: { topicId },
    })
    const kept = sum(emptied.partitions.map((partition) => partition.kept))
    showToast(
      kept === 0
        ? `Emptied topic ${name}.`
        : `Emptied topic ${name} up to an open transaction, which keeps ${plural(kept, 'record')}.`,
    )
    reloadQueries()
  }
  const records = totalOf(partitions.map(recordsIn))
  return (
    <>
      <DialogButton label="Empty topic" route="DELETE /api/topics/:topic/records" class="destructive">
        {(close) => (
          <EmptyDialog topic={name} onEmpty={empty} onClose={close}>
            This deletes all records of <b class="text">{name}</b>
            {partitions.some(({ remoteBytes }) => remoteBytes !== undefined) && ', also in the object store'}.
            It cannot be undone. Partitions and configs stay, and offsets do not start over.
          </EmptyDialog>
        )}
      </DialogButton>
      <DeleteButton kind="topic" route="DELETE /api/topics/:topic" typedName={name} onDelete={remove}>
        This deletes <b class="text">{name}</b> and{' '}
        {records === null ? 'all its records' : `its ${plural(records, 'record')}`}. It cannot be undone.
      </DeleteButton>
      <DialogButton label="Produce" route="POST /api/topics/:topic/records" icon="plus" class="primary">
        {(close) => <ProduceDialog topic={name} partitions={partitions.length} onClose={close} />}
      </DialogButton>
    </>
  )
}
