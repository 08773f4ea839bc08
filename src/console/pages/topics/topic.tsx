/** One topic: its key numbers, and a tab for each of its aspects. */
import { Fragment } from 'preact'
import { schemasTopicName } from '../../../protocol/schemas-topic.ts'
import { type ResponseFrom, useRoute } from '../../api/call.ts'
import { defaultPollMs } from '../../api/use-query.ts'
import { formatCount, formatRate, totalOf } from '../../text/format.ts'
import { DialogButton } from '../../ui/dialog.tsx'
import { Page, Stat, Stats, Tabs, useTab } from '../../ui/page.tsx'
import { Badge, Loaded } from '../../ui/states.tsx'
import { Size } from '../../ui/text.tsx'
import { ProduceDialog } from '../records/produce.tsx'
import { RecordsTab } from '../records/records.tsx'
import { RetentionTab } from '../retention/retention.tsx'
import { AddPartitions } from './add-partitions.tsx'
import { ConfigsTab } from './configs.tsx'
import { ConsumersTab } from './consumers.tsx'
import { DeleteTopic, EmptyTopic } from './deletions.tsx'
import { PartitionsTab, recordsIn } from './partitions.tsx'
import { PartitionProblems } from './topic-list.tsx'

type Topic = ResponseFrom<'GET /api/topics/:topic'>

const tabs = ['records', 'partitions', 'consumers', 'configs', 'retention'] as const
const tabRoutes = {
  records: ['GET /api/topics/:topic/records/page'],
  configs: ['GET /api/topics/:topic/configs'],
  retention: ['GET /api/topics/:topic/timeline'],
} as const

/** The brokers and the schema registry refuse changes of their own topics. */
const isChangeable = ({ name, isInternal }: Topic): boolean => !isInternal && name !== schemasTopicName

export function TopicPage({ topic }: { topic: string }) {
  const details = useRoute('GET /api/topics/:topic', { params: { topic } }, { pollMs: defaultPollMs })
  const tab = useTab(tabs, tabRoutes)
  const { value } = details
  return (
    <Page
      title={topic}
      parent="Topics"
      badges={value && <Badges topic={value} />}
      actions={value && isChangeable(value) && <Actions key={value.topicId} topic={value} />}
    >
      <Loaded query={details}>
        {(loaded) => (
          <Fragment key={loaded.topicId}>
            <Totals topic={loaded} />
            <Tabs ids={tabs} current={tab} routes={tabRoutes} />
            {tab === 'records' && <RecordsTab topic={topic} partitions={loaded.partitions.length} />}
            {tab === 'partitions' && isChangeable(loaded) && (
              <AddPartitions topic={topic} topicId={loaded.topicId} />
            )}
            {tab === 'partitions' && <PartitionsTab topic={topic} partitions={loaded.partitions} />}
            {tab === 'consumers' && <ConsumersTab topic={topic} />}
            {tab === 'configs' && <ConfigsTab topic={topic} topicId={loaded.topicId} />}
            {tab === 'retention' && <RetentionTab topic={topic} topicId={loaded.topicId} />}
          </Fragment>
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
  const seen = { topic: name, topicId }
  return (
    <>
      <DialogButton label="Empty topic" route="DELETE /api/topics/:topic/records" class="destructive">
        {(close) => <EmptyTopic {...seen} onClose={close} />}
      </DialogButton>
      <DialogButton label="Delete topic" route="DELETE /api/topics/:topic" icon="trash" class="destructive">
        {(close) => <DeleteTopic {...seen} onClose={close} />}
      </DialogButton>
      <DialogButton label="Produce" route="POST /api/topics/:topic/records" icon="plus" class="primary">
        {(close) => <ProduceDialog {...seen} partitions={partitions.length} onClose={close} />}
      </DialogButton>
    </>
  )
}
