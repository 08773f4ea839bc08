/** The jobs of the share groups that this broker coordinates. */
import { sumOf } from '../../base/sum.ts'
import type { GroupJobs } from '../../broker/status.ts'
import { type JobState, jobStates } from '../../protocol/apis/describe-jobs.ts'
import { groupSeriesMax } from './group-metrics.ts'
import { gauge, type Metric, otherLabel } from './metric.ts'

export interface JobSeries {
  readonly group: string
  readonly topic: string
  readonly state: JobState
  readonly count: number
  readonly isComplete: boolean
}

/** Limits the number of series. The largest queues keep their labels; the rest are summed. */
export function jobSeries(
  queues: readonly GroupJobs[],
  queuesMax = groupSeriesMax / jobStates.length,
): JobSeries[] {
  const sizeOf = (queue: GroupJobs) => sumOf(jobStates, (state) => queue[state])
  const largest = queues.toSorted((a, b) => sizeOf(b) - sizeOf(a))
  const rest = largest.splice(queuesMax)
  const seriesOf = (group: string, topic: string, summed: readonly GroupJobs[]) =>
    jobStates.map((state) => ({
      ...{ group, topic, state },
      count: sumOf(summed, (queue) => queue[state]),
      isComplete: !summed.some(({ incomplete }) => incomplete.includes(state)),
    }))
  return [
    ...largest.flatMap((queue) => seriesOf(queue.groupId, queue.topic, [queue])),
    ...(rest.length === 0 ? [] : seriesOf(otherLabel, otherLabel, rest)),
  ]
}

export const jobMetrics: readonly Metric<{ readonly jobs: readonly JobSeries[] }>[] = [
  gauge(
    'lograft_share_jobs',
    ['group', 'topic', 'state'],
    'Jobs of a share group by state: ready, delayed, active or failed. Its coordinator reports them. Absent while unknown.',
    ({ jobs }) =>
      jobs.filter(({ count, isComplete }) => isComplete || count > 0).map((one) => [one, one.count]),
  ),
  gauge(
    'lograft_share_jobs_incomplete',
    ['group', 'topic', 'state'],
    '1 while not all jobs can be counted, so that `lograft_share_jobs` is a lower bound. Absent otherwise.',
    ({ jobs }) => jobs.filter(({ isComplete }) => !isComplete).map((one) => [one, 1]),
  ),
]
