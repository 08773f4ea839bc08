/** Shows which records a previewed retention policy would delete and when, and which groups have not processed them. */
import { describeHold } from '../../../operations/retention/holds.ts'
import type { ResponseFrom } from '../../api/call.ts'
import { formatCount, formatDuration, formatSize, plural, sum } from '../../text/format.ts'
import { Message, Notice } from '../../ui/states.tsx'
import { Text } from '../../ui/text.tsx'
import type { PartitionTimeline } from './bar-layout.ts'

type Timeline = ResponseFrom<'GET /api/topics/:topic/timeline'>
type Deletion = PartitionTimeline['deletion']

const groupsListedMax = 10

const recordsOf = (deletions: readonly Deletion[]): number => sum(deletions.map(({ records }) => records))

export function Consequences({ timeline, compacts }: { timeline: Timeline; compacts: boolean }) {
  const { partitions, unavailablePartitions, delayedJobs, refusal, risks = [] } = timeline
  if (refusal !== null)
    return (
      <Notice tone="bad">
        <Message text={`this policy would be refused: ${refusal}`} />
      </Notice>
    )
  const now = partitions.map(({ deletion }) => deletion)
  const soon = partitions.map(({ deletionSoon }) => deletionSoon)
  const held = partitions.map(({ deletionHeld }) => deletionHeld)
  const holds = new Set(held.flatMap(({ heldBy }) => heldBy ?? []))
  const inMs = soon.reduce((most, deletion) => Math.max(most, deletion.inMs), 0)
  const deletes = recordsOf([...now, ...soon, ...held]) > 0
  return (
    <Notice tone={deletes || compacts || delayedJobs.length + risks.length > 0 ? 'warning' : 'info'}>
      {!deletes && <p>This policy would delete no segment now or within an hour.</p>}
      <Deleted deletions={now} when="now" />
      <Deleted deletions={soon} when={`in the next ${formatDuration(inMs)}`} />
      {[...holds].map((hold) => (
        <Deleted
          key={hold}
          deletions={held.filter(({ heldBy }) => heldBy === hold)}
          when={`after the hold by ${describeHold(hold)}`}
        />
      ))}
      {compacts && (
        <p>Compaction removes every record whose key has a newer record. Those are not counted here.</p>
      )}
      {unavailablePartitions.length > 0 && <p>Partitions without a leader are not counted.</p>}
      <GroupLosses partitions={partitions} />
      {risks.map((risk) => (
        <p key={risk}>
          <Message text={risk} />
        </p>
      ))}
      {delayedJobs.slice(0, groupsListedMax).map(({ groupId, jobs }) => (
        <p key={groupId}>
          <GroupName groupId={groupId} /> has {plural(jobs, 'delayed job')}. Any that is not due within the
          new retention is lost.
        </p>
      ))}
    </Notice>
  )
}

function Deleted({ deletions, when }: { deletions: readonly Deletion[]; when: string }) {
  if (recordsOf(deletions) === 0) return null
  return (
    <p>
      This policy would delete <b>{plural(recordsOf(deletions), 'record')}</b> {when}:{' '}
      {formatSize(sum(deletions.map(({ bytes }) => bytes)))} in{' '}
      {plural(sum(deletions.map(({ segments }) => segments)), 'segment')}.
    </p>
  )
}

function GroupLosses({ partitions }: { partitions: readonly PartitionTimeline[] }) {
  const losses = new Map<string, { readonly isQueue: boolean; readonly records: number }>()
  for (const { groupId, type, unreadDeleted, unreadSoon } of partitions.flatMap(({ groups }) => groups)) {
    const records = (losses.get(groupId)?.records ?? 0) + unreadDeleted + unreadSoon
    if (records > 0) losses.set(groupId, { isQueue: type === 'share', records })
  }
  return (
    <>
      {[...losses].slice(0, groupsListedMax).map(([groupId, { isQueue, records }]) => (
        <p key={groupId}>
          <GroupName groupId={groupId} />{' '}
          {isQueue
            ? `would lose ${plural(records, 'waiting job')}.`
            : `has not read ${formatCount(records)} of them.`}
        </p>
      ))}
      {losses.size > groupsListedMax && (
        <p>{formatCount(losses.size - groupsListedMax)} more groups would lose unread records.</p>
      )}
    </>
  )
}

export const GroupName = ({ groupId }: { groupId: string }) => (
  <>
    Group{' '}
    <b>
      <Text value={groupId} lengthMax={80} />
    </b>
  </>
)
