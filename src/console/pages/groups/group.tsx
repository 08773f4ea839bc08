/** One group of any type: its offsets, its lag and its members. */

import { choiceParameter, linkTo, navigate, parseAddress } from '../../address.ts'
import { call, type ResponseFrom, useRoute } from '../../api/call.ts'
import { defaultPollMs } from '../../api/use-query.ts'
import {
  formatCompact,
  formatCount,
  formatDuration,
  isKnown,
  plural,
  sum,
  unknownValue,
} from '../../text/format.ts'
import { visibleText } from '../../text/visible.ts'
import { Chart } from '../../ui/chart.tsx'
import { DeleteButton } from '../../ui/delete-button.tsx'
import { DialogButton } from '../../ui/dialog.tsx'
import { Page, Stat, Stats, Tabs } from '../../ui/page.tsx'
import { Badge, Empty, Loaded, Notice } from '../../ui/states.tsx'
import { type Column, currentPaging, PagedTable } from '../../ui/table.tsx'
import { Count, NameLink, Text } from '../../ui/text.tsx'
import { showToast } from '../../ui/toast.tsx'
import { DeleteQueueButton, QueueWithoutGroup } from '../queues/declared-queue.tsx'
import { Queue } from '../queues/queue.tsx'
import { GroupState, groupTypes } from './group-badges.tsx'
import { ResetOffsets } from './reset-offsets.tsx'

type Group = ResponseFrom<'GET /api/groups/:group'>
type Member = Group['members'][number]
type Progress = Group['partitions'][number]

const tabs = ['offsets', 'members'] as const

export function GroupPage({ group, parent }: { group: string; parent: 'Groups' | 'Queues' }) {
  const details = useRoute('GET /api/groups/:group', { params: { group } }, { pollMs: defaultPollMs })
  const { value } = details
  if (parent === 'Queues' && details.error?.status === 404) return <QueueWithoutGroup name={group} />
  const badges = value && (
    <>
      {parent === 'Groups' && <GroupState state={value.state} />}
      <Badge tone="info">{groupTypes[value.type]} group</Badge>
    </>
  )
  return (
    <Page title={group} parent={parent} badges={badges} actions={value && <Actions group={value} />}>
      <Loaded query={details}>
        {(loaded) =>
          loaded.type === 'share' ? (
            <Queue
              group={loaded}
              views={{ members: <Members group={loaded} />, offsets: <Offsets group={loaded} /> }}
            />
          ) : (
            <ConsumerGroup group={loaded} />
          )
        }
      </Loaded>
    </Page>
  )
}

function ConsumerGroup({ group }: { group: Group }) {
  const tab = choiceParameter('tab', tabs)
  return (
    <>
      <Totals group={group} />
      <LagNotices partitions={group.partitions} />
      <LagChart group={group.groupId} />
      <Tabs ids={tabs} current={tab} />
      <div class="card">{tab === 'offsets' ? <Offsets group={group} /> : <Members group={group} />}</div>
    </>
  )
}

function LagChart({ group }: { group: string }) {
  const history = useRoute(
    'GET /api/groups/:group/lag-history',
    { params: { group } },
    { pollMs: defaultPollMs },
  )
  return (
    <Loaded query={history}>
      {({ points }) => (
        <Chart
          title="Lag"
          times={points.map(({ timeMs }) => timeMs)}
          series={[{ label: 'Records', values: points.map(({ lag }) => lag) }]}
          format={formatCount}
          formatAxis={formatCompact}
        />
      )}
    </Loaded>
  )
}

function Actions({ group }: { group: Group }) {
  return (
    <>
      {group.isQueue === true ? (
        <DeleteQueueButton name={group.groupId} />
      ) : (
        <DeleteGroupButton group={group} />
      )}
      <DialogButton label="Reset offsets" route="POST /api/groups/:group/reset-offsets" icon="refresh">
        {(close) => <ResetOffsets group={group} onClose={close} />}
      </DialogButton>
    </>
  )
}

function consequenceOfDeletion({ type }: Group): string {
  const reset = 'Consumers that join it later start where their reset policy says.'
  return type === 'share' ? `${reset} If that is the beginning, finished jobs run again.` : reset
}

function DeleteGroupButton({ group }: { group: Group }) {
  const remove = async (): Promise<void> => {
    await call('DELETE /api/groups/:group', { params: { group: group.groupId } })
    showToast(`Deleted group ${group.groupId}.`)
    navigate(linkTo(parseAddress(location.hash).section))
  }
  return (
    <DeleteButton
      kind="group"
      route="DELETE /api/groups/:group"
      load={() => call('GET /api/groups/:group', { params: { group: group.groupId } })}
      decisive={({ type }) => type}
      onDelete={remove}
    >
      {(current) => (
        <>
          This deletes{' '}
          <b>
            <Text value={group.groupId} />
          </b>{' '}
          and its {current.type === 'share' ? 'delivery state' : 'committed offsets'}.{' '}
          {consequenceOfDeletion(current)} It cannot be undone, and works only while the group has no members.
        </>
      )}
    </DeleteButton>
  )
}

/** A queue whose oldest job is delayed is not behind. */
const ageLabel = (type: Group['type']): string => (type === 'share' ? 'Oldest job' : 'Time behind')

const deletedIn = ({ committed, start }: Progress): number =>
  isKnown(committed) ? Math.max(0, start - committed) : 0

/** The records in each partition without an offset. They count once the group has started in their topic. */
function waitingOf(partitions: readonly Progress[]): number[] {
  const started = new Set(partitions.filter(({ committed }) => isKnown(committed)).map(({ topic }) => topic))
  return partitions
    .filter(({ topic, committed, start, end }) => started.has(topic) && !isKnown(committed) && start < end)
    .map(({ start, end }) => end - start)
}

/** Explains the parts of the lag that the table does not show. */
function LagNotices({ partitions }: { partitions: readonly Progress[] }) {
  const deleted = sum(partitions.map(deletedIn))
  const waiting = waitingOf(partitions)
  return (
    <>
      {deleted > 0 && (
        <Notice tone="warning">
          The lag includes {plural(deleted, 'deleted record')}, which the group has not read.
        </Notice>
      )}
      {waiting.length > 0 && (
        <Notice tone="warning">
          The lag includes {plural(sum(waiting), 'record')} in {plural(waiting.length, 'partition')} without a
          committed offset.
        </Notice>
      )}
    </>
  )
}

function Totals({ group }: { group: Group }) {
  const { partitions } = group
  const ages = partitions.map(({ lagSeconds }) => lagSeconds).filter(isKnown)
  const isIncomplete = partitions.some(({ committed, lag, end }) => !isKnown(isKnown(committed) ? lag : end))
  return (
    <Stats>
      <Stat label="Lag">
        {isIncomplete && <small>at least </small>}
        {formatCount(sum([...partitions.map(({ lag }) => lag), ...waitingOf(partitions)]))}
      </Stat>
      <Stat label="Time behind">
        {formatDuration(ages.length === 0 ? null : ages.reduce((a, b) => Math.max(a, b)) * 1000)}
      </Stat>
      <Stat label="Members">{formatCount(group.members.length)}</Stat>
      {group.groupEpoch !== null && <Stat label="Epoch">{formatCount(group.groupEpoch)}</Stat>}
      <Stat label="Assignor">
        <Text value={group.protocol || unknownValue} lengthMax={24} />
      </Stat>
      <Stat label="Coordinator">Broker {group.coordinator}</Stat>
    </Stats>
  )
}

function Offsets({ group: { type, partitions, members } }: { group: Group }) {
  const owners = new Map<string, Member[]>()
  for (const member of members) {
    for (const { topic, partition } of member.assignment) {
      const key = `${topic}/${partition}`
      owners.set(key, [...(owners.get(key) ?? []), member])
    }
  }
  const ownerOf = (key: string) => {
    const [first, ...more] = owners.get(key) ?? []
    if (first === undefined) return <span class="muted">{unknownValue}</span>
    return (
      <span class="clip" title={visibleText(first.memberId)}>
        <Text value={first.clientId} />
        {more.length > 0 && <span class="muted"> and {formatCount(more.length)} more</span>}
      </span>
    )
  }
  return (
    <PagedTable
      label="Offsets"
      rows={partitions}
      keyOf={({ topic, partition }) => `${topic}/${partition}`}
      paging={currentPaging({ defaultSort: 'topic' })}
      empty={
        <Empty title="No offsets yet">They appear when a member is assigned a partition or commits.</Empty>
      }
      columns={[
        {
          title: 'Topic',
          layout: 'fill',
          sortBy: 'topic',
          cell: ({ topic }) => <NameLink section="topics" name={topic} />,
        },
        {
          title: 'Client',
          isOptional: true,
          cell: ({ topic, partition }) => ownerOf(`${topic}/${partition}`),
        },
        { title: 'Partition', layout: 'number', sortBy: 'partition', cell: ({ partition }) => partition },
        {
          title: type === 'share' ? 'Start offset' : 'Committed',
          layout: 'number',
          sortBy: 'committed',
          cell: ({ topic, partition, committed }) =>
            isKnown(committed) ? (
              <a
                href={linkTo('topics', topic, { partition, start: 'offset', offset: committed })}
                title="Show the records from here on"
              >
                {formatCount(committed)}
              </a>
            ) : (
              unknownValue
            ),
        },
        {
          title: 'High watermark',
          layout: 'number',
          isOptional: true,
          sortBy: 'end',
          cell: ({ end }) => formatCount(end),
        },
        { title: 'Lag', layout: 'number', sortBy: 'lag', cell: ({ lag }) => <Count value={lag} /> },
        {
          title: ageLabel(type),
          layout: 'number',
          isOptional: true,
          sortBy: 'lagSeconds',
          cell: ({ lagSeconds }) => formatDuration(lagSeconds && lagSeconds * 1000),
        },
      ]}
    />
  )
}

/** `orders [0, 1], payments [4]` */
function assignmentText(assignment: Member['assignment']): string {
  const byTopic = new Map<string, number[]>()
  for (const { topic, partition } of assignment)
    byTopic.set(topic, [...(byTopic.get(topic) ?? []), partition])
  return [...byTopic.keys()]
    .sort()
    .map(
      (topic) =>
        `${topic} [${byTopic
          .get(topic)
          ?.sort((a, b) => a - b)
          .join(', ')}]`,
    )
    .join(', ')
}

function Assignment({ member: { assignment, targetAssignment = assignment } }: { member: Member }) {
  const [current, target] = [assignmentText(assignment), assignmentText(targetAssignment)]
  return (
    <>
      <Text value={current || 'None'} lengthMax={1000} />
      {target !== current && (
        <p>
          <Badge tone="warning">Target</Badge> <Text value={target || 'None'} lengthMax={1000} />
        </p>
      )}
    </>
  )
}

function Members({ group: { type, members } }: { group: Group }) {
  const epoch: Column<Member> = {
    title: 'Epoch',
    layout: 'number',
    isOptional: true,
    sortBy: 'memberEpoch',
    cell: ({ memberEpoch }) => formatCount(memberEpoch),
  }
  return (
    <PagedTable
      label="Members"
      rows={members}
      keyOf={({ memberId }) => memberId}
      paging={currentPaging({ defaultSort: 'client' })}
      empty={
        <Empty title="No members" icon="groups">
          No consumer of this group is running.
        </Empty>
      }
      columns={[
        {
          title: 'Client',
          sortBy: 'clientId',
          cell: ({ clientId, memberId, groupInstanceId }) => (
            <>
              <b class="clip">
                <Text value={clientId} />
              </b>
              <span class="clip muted" title={visibleText(memberId)}>
                <Text value={memberId} />
              </span>
              {groupInstanceId !== null && (
                <span class="clip muted">
                  Static: <Text value={groupInstanceId} />
                </span>
              )}
            </>
          ),
        },
        {
          title: 'Host',
          isOptional: true,
          sortBy: 'host',
          cell: ({ host }) => <Text value={host.replace(/^\//, '')} />,
        },
        { title: 'Assignment', layout: 'wrap', cell: (member) => <Assignment member={member} /> },
        ...(type === 'classic' ? [] : [epoch]),
      ]}
    />
  )
}
