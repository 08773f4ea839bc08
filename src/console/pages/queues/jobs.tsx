/** A queue's jobs in one state, with their payloads. */
import type { ComponentChildren } from 'preact'
import { linkTo } from '../../address.ts'
import { callForText, type ResponseFrom, useRoute } from '../../api/call.ts'
import { defaultPollMs, useQuery } from '../../api/use-query.ts'
import { formatCount, formatDuration, formatTime, unknownValue } from '../../text/format.ts'
import { visibleText } from '../../text/visible.ts'
import { Empty, Loaded, Notice } from '../../ui/states.tsx'
import { type Column, currentPaging, PagedTable } from '../../ui/table.tsx'
import { NameLink, Text } from '../../ui/text.tsx'
import { DeadLetterTable } from '../records/dead-letters.tsx'
import { AddressedRecord } from '../records/record-dialog.tsx'
import { currentDecoding } from '../records/record-options.tsx'
import { valueColumn } from '../records/record-table.tsx'
import { pageRoute, parsePage, parseRecord, recordId } from '../records/shown-record.ts'

export type Deliveries = ResponseFrom<'GET /api/groups/:group/deliveries'>
type Members = ResponseFrom<'GET /api/groups/:group'>['members']

export interface JobPlace {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** Each row reads its record with a request of its own. */
export const jobsPerPage = 20
const activeJobsMax = 1000
const recordRoute = 'GET /api/topics/:topic/partitions/:partition/records/:offset'

const keyOf = ({ topic, partition, offset }: JobPlace): string => `${topic}/${partition}/${offset}`

function Payload({ job: { topic, partition, offset } }: { job: JobPlace }) {
  const sent = { params: { topic, partition, offset }, query: { ...currentDecoding(), maxValueBytes: 1000 } }
  const { value, error } = useQuery(
    async (signal) => parseRecord(await callForText(recordRoute, sent, signal)),
    [sent],
  )
  if (value !== null) return <>{valueColumn.cell(value)}</>
  return (
    <span class="muted" title={error === null ? undefined : visibleText(error.message)}>
      {error === null ? '…' : 'Not readable'}
    </span>
  )
}

/** Where a job is, and what it contains. A queue with one topic needs no column for it. */
export function jobColumns(jobs: readonly JobPlace[]): Column<JobPlace>[] {
  const topic: Column<JobPlace> = {
    title: 'Topic',
    isOptional: true,
    cell: (job) => <NameLink section="topics" name={job.topic} />,
  }
  return [
    ...(jobs.some((job) => job.topic !== jobs[0]?.topic) ? [topic] : []),
    { title: 'Partition', layout: 'number', isOptional: true, cell: ({ partition }) => partition },
    {
      title: 'Offset',
      layout: 'number',
      cell: (job) => (
        <a href={linkTo('topics', job.topic, { record: recordId(job) })}>{formatCount(job.offset)}</a>
      ),
    },
    { title: 'Payload', layout: 'fill', cell: (job) => <Payload job={job} /> },
  ]
}

const causes: Readonly<Record<string, string>> = {
  reject: 'Rejected',
  release: 'Released',
  expiry: 'Lock expired',
  disconnect: 'Worker left',
  crash: 'Worker crashed',
}

export function FailureText({ failure: { reason, cause } }: { failure: Deliveries['failures'][number] }) {
  return (
    <span class="clip">
      <Text value={reason || (causes[cause] ?? cause)} lengthMax={200} />
    </span>
  )
}

function lastFailureColumn({ failures }: Deliveries): Column<JobPlace> {
  return {
    title: 'Last failure',
    isOptional: true,
    cell: ({ topic, partition, offset }) => {
      const failure = failures.find(
        (one) =>
          one.topic === topic &&
          one.partition === partition &&
          one.firstOffset <= offset &&
          offset <= one.lastOffset,
      )
      return failure === undefined ? (
        <span class="muted">{unknownValue}</span>
      ) : (
        <FailureText failure={failure} />
      )
    },
  }
}

interface JobTableProps<Job> {
  readonly label: string
  readonly jobs: readonly Job[]
  readonly columns: readonly Column<Job>[]
  /** The number of all jobs in this state. */
  readonly total: number
  readonly empty: ComponentChildren
}

function JobTable<Job extends JobPlace>({ label, jobs, columns, total, empty }: JobTableProps<Job>) {
  return (
    <div class="card">
      <PagedTable<Job>
        label={label}
        rows={jobs}
        keyOf={keyOf}
        paging={currentPaging({ limit: jobsPerPage })}
        empty={empty}
        columns={[...jobColumns(jobs), ...columns]}
      />
      {total > jobs.length && jobs.length >= jobsPerPage && (
        <p class="table-note">
          These are the first {formatCount(jobs.length)} of {formatCount(total)} jobs.
        </p>
      )}
    </div>
  )
}

interface WaitingJobsProps {
  readonly group: string
  readonly state: 'ready' | 'delayed'
  readonly total: number
  readonly deliveries: Deliveries
}

export function WaitingJobs({ group, state, total, deliveries }: WaitingJobsProps) {
  const next = useRoute('GET /api/groups/:group/next-jobs', { params: { group } }, { pollMs: defaultPollMs })
  return (
    <Loaded query={next}>
      {(lists) => {
        type Job = (typeof lists.ready)[number]
        const due: Column<Job> = {
          title: 'Due',
          cell: ({ dueMs }) => (
            <span title={formatTime(dueMs ?? 0)}>
              in {formatDuration(Math.max(0, (dueMs ?? 0) - lists.nowMs))}
            </span>
          ),
        }
        return (
          <>
            {!lists.isComplete && (
              <Notice tone="warning">Not all partitions could be read, so jobs may be missing.</Notice>
            )}
            <JobTable<Job>
              label={state === 'ready' ? 'Ready jobs' : 'Delayed jobs'}
              jobs={lists[state]}
              total={total}
              empty={<Empty title={`No ${state} jobs`} />}
              columns={[
                ...(state === 'delayed' ? [due] : []),
                { title: 'Attempts', layout: 'number', isOptional: true, cell: ({ attempts }) => attempts },
                lastFailureColumn(deliveries),
              ]}
            />
          </>
        )
      }}
    </Loaded>
  )
}

export function ActiveJobs({ deliveries, members }: { deliveries: Deliveries; members: Members }) {
  const clients = new Map(members.map(({ memberId, clientId }) => [memberId, clientId]))
  const jobs: (JobPlace & { memberId: string; deliveryCount: number })[] = []
  for (const { firstOffset, lastOffset, memberId, ...rest } of deliveries.inFlight) {
    for (
      let offset = firstOffset;
      memberId !== null && offset <= lastOffset && jobs.length < activeJobsMax;
      offset++
    )
      jobs.push({ ...rest, offset, memberId })
  }
  return (
    <JobTable
      label="Active jobs"
      jobs={jobs}
      total={deliveries.acquired}
      empty={<Empty title="No active jobs" />}
      columns={[
        {
          title: 'Worker',
          isOptional: true,
          cell: ({ memberId }) => (
            <span class="clip" title={visibleText(memberId)}>
              <Text value={clients.get(memberId) ?? memberId} />
            </span>
          ),
        },
        { title: 'Attempt', layout: 'number', isOptional: true, cell: ({ deliveryCount }) => deliveryCount },
        lastFailureColumn(deliveries),
      ]}
    />
  )
}

/** The newest dead letters that are not replayed. */
export function FailedJobs({ topic, total }: { topic: string; total: number }) {
  const query = {
    ...currentDecoding(),
    maxValueBytes: 1000,
    order: 'newest',
    pending: true,
    limit: jobsPerPage,
  } as const
  const load = async (signal: AbortSignal) =>
    parsePage(await callForText(pageRoute, { params: { topic }, query }, signal))
  const page = useQuery(load, [topic, total], { keepsValue: true })
  return (
    <Loaded query={page}>
      {({ records }) => (
        <div class="card">
          {records.length === 0 ? (
            <Empty title="No failed jobs" />
          ) : (
            <DeadLetterTable topic={topic} records={records} />
          )}
          <AddressedRecord topic={topic} />
          <p class="table-note">
            All dead letters are in{' '}
            <a href={linkTo('topics', topic, { pending: 'true' })}>
              <Text value={topic} />
            </a>
            .
          </p>
        </div>
      )}
    </Loaded>
  )
}
