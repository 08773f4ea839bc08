/** Asks before a topic is emptied or deleted, and says who loses what. */
import { hasSnapshotPolicy } from '../../../base/cleanup-policy.ts'
import { emptyingObstacle } from '../../../operations/trim/obstacle.ts'
import { linkTo, navigate } from '../../address.ts'
import { call, orUnknown } from '../../api/call.ts'
import { reloadQueries } from '../../api/use-query.ts'
import { formatCount, plural, sum, totalOf } from '../../text/format.ts'
import { DeleteDialog } from '../../ui/delete-button.tsx'
import { Dialog } from '../../ui/dialog.tsx'
import { Fresh } from '../../ui/fresh.tsx'
import { Notice } from '../../ui/states.tsx'
import { Text } from '../../ui/text.tsx'
import { showToast } from '../../ui/toast.tsx'
import { GroupName } from '../retention/consequences.tsx'
import { recordsIn } from './partitions.tsx'
import type { SeenTopic } from './seen-topic.ts'

type DeletionProps = SeenTopic & { readonly onClose: () => void }
type Contents = Awaited<ReturnType<typeof contentsOf>>

const groupsListedMax = 10

/** What cannot be read is null. It does not prevent a deletion, which needs fewer rights and no leaders. */
async function contentsOf(topic: string) {
  const sent = { params: { topic } }
  const [{ partitions }, consumers, configs] = await Promise.all([
    call('GET /api/topics/:topic', sent),
    orUnknown(call('GET /api/topics/:topic/consumers', sent)),
    orUnknown(call('GET /api/topics/:topic/configs', sent)),
  ])
  const policy = configs?.find(({ name }) => name === 'cleanup.policy')?.value ?? ''
  const timeline = hasSnapshotPolicy(policy)
    ? await orUnknown(call('GET /api/topics/:topic/timeline', sent))
    : { partitions: [] }
  const records = new Map(partitions.map((partition) => [partition.index, recordsIn(partition)]))
  return {
    policy,
    records: totalOf([...records.values()]),
    isTiered: partitions.some(({ remoteBytes }) => remoteBytes !== undefined),
    snapshots: timeline?.partitions.flatMap(({ snapshots }) => snapshots) ?? null,
    knowsAllGroups: consumers?.unreportedBrokers.length === 0,
    groups: (consumers?.items ?? [])
      .map(({ groupId, type, lag }) => ({ groupId, type, lag }))
      .sort((a, b) => a.groupId.localeCompare(b.groupId)),
  }
}

const snapshotNames = ({ snapshots }: Contents): string[] =>
  [...new Set(snapshots?.flatMap(({ name }) => name ?? []))].sort()

const dependents = (contents: Contents) => [
  contents.policy,
  snapshotNames(contents),
  contents.groups.map(({ groupId }) => groupId),
]

const recordsText = ({ records, isTiered }: Contents): string =>
  (records === null ? 'all records' : plural(records, 'record')) +
  (isTiered ? ', also in the object store' : '')

export function DeleteTopic({ topic, topicId, onClose }: DeletionProps) {
  const remove = async (): Promise<void> => {
    await call('DELETE /api/topics/:topic', { params: { topic }, query: { topicId } })
    showToast(`Deleted topic ${topic}.`)
    navigate(linkTo('topics'))
  }
  return (
    <Fresh title="Delete topic" load={() => contentsOf(topic)} decisive={dependents} onClose={onClose}>
      {(contents) => (
        <DeleteDialog
          kind="topic"
          typedName={topic}
          details={<Losses contents={contents} />}
          onDelete={remove}
          onClose={onClose}
        >
          This deletes <b class="text">{topic}</b> with {recordsText(contents)}. It cannot be undone.
        </DeleteDialog>
      )}
    </Fresh>
  )
}

export function EmptyTopic({ topic, topicId, onClose }: DeletionProps) {
  const empty = async (): Promise<void> => {
    const emptied = await call('DELETE /api/topics/:topic/records', { params: { topic }, query: { topicId } })
    const kept = sum(emptied.partitions.map((partition) => partition.kept))
    showToast(
      kept === 0
        ? `Emptied topic ${topic}.`
        : `Emptied topic ${topic} up to an open transaction, which keeps ${plural(kept, 'record')}.`,
    )
    reloadQueries()
  }
  return (
    <Fresh title="Empty topic" load={() => contentsOf(topic)} decisive={dependents} onClose={onClose}>
      {(contents) => {
        // Without DescribeConfigs the policy is unknown, and the broker decides after the confirmation.
        const obstacle = emptyingObstacle(contents.policy.split(',').map((one) => one.trim()))
        return obstacle === null ? (
          <DeleteDialog
            verb="Empty"
            kind="topic"
            typedName={topic}
            details={<Losses contents={contents} />}
            onDelete={empty}
            onClose={onClose}
          >
            This empties <b class="text">{topic}</b>, and deletes {recordsText(contents)}. It cannot be
            undone. Partitions and configs stay, and offsets do not start over.
          </DeleteDialog>
        ) : (
          <Dialog title="Empty topic" onClose={onClose}>
            <div class="dialog-body">
              <p>
                <b class="text">{topic}</b> cannot be emptied: {obstacle}.
              </p>
            </div>
          </Dialog>
        )
      }}
    </Fresh>
  )
}

function Losses({ contents }: { contents: Contents }) {
  const { records, snapshots, groups, knowsAllGroups } = contents
  if (snapshots?.length === 0 && groups.length === 0 && knowsAllGroups) return null
  const names = snapshotNames(contents)
  return (
    <Notice tone="warning">
      {snapshots?.length !== 0 && (
        <p>
          This also deletes its {snapshots === null ? 'snapshots' : plural(snapshots.length, 'snapshot')}
          {names.length > 0 && (
            <>
              , with the state of <Text value={names.join(', ')} />
            </>
          )}
          .
        </p>
      )}
      {groups.slice(0, groupsListedMax).map(({ groupId, type, lag }) => {
        // A lag also counts the records that retention has already deleted.
        const unread = Math.min(lag ?? 0, records ?? Infinity)
        return (
          <p key={groupId}>
            <GroupName groupId={groupId} /> reads this topic
            {unread > 0 &&
              `, and would lose ${plural(unread, type === 'share' ? 'waiting job' : 'unread record')}`}
            .
          </p>
        )
      })}
      {groups.length > groupsListedMax && (
        <p>So do {formatCount(groups.length - groupsListedMax)} more groups.</p>
      )}
      {!knowsAllGroups && <p>Not all groups that read this topic could be listed.</p>}
    </Notice>
  )
}
