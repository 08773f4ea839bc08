/** The number of a queue's jobs in each state. */
import { call, type ResponseFrom } from '../../api/call.ts'
import { defaultPollMs, type Query, useQuery } from '../../api/use-query.ts'
import { formatCount, sum, unknownValue } from '../../text/format.ts'
import { Stat, Stats } from '../../ui/page.tsx'
import { Message, Notice } from '../../ui/states.tsx'

export const countsRoute = 'GET /api/groups/:group/jobs'
export type Counts = ResponseFrom<typeof countsRoute>
type JobState = Counts['topics'][number]['incomplete'][number]

export const jobStateTitles = [
  ['ready', 'Ready'],
  ['delayed', 'Delayed'],
  ['active', 'Active'],
  ['failed', 'Failed'],
] as const

/** The counts by group; null for a group whose jobs cannot be counted now. */
export function useJobCountsOf(groups: readonly string[]): ReadonlyMap<string, Counts | null> {
  const ask = async (group: string, signal: AbortSignal) =>
    [group, await call(countsRoute, { params: { group } }, signal).catch(() => null)] as const
  const load = (signal: AbortSignal) => Promise.all(groups.map((group) => ask(group, signal)))
  return new Map(useQuery(load, groups, { pollMs: defaultPollMs, keepsValue: true }).value)
}

export const countOf = ({ topics }: Counts, state: JobState): number =>
  sum(topics.map((topic) => topic[state]))

export function JobCount({ counts, state }: { counts: Counts | null; state: JobState }) {
  if (counts === null) return <>{unknownValue}</>
  const count = countOf(counts, state)
  if (!counts.topics.some(({ incomplete }) => incomplete.includes(state))) return <>{formatCount(count)}</>
  if (count === 0) return <small>unknown</small>
  return (
    <>
      <small>at least </small>
      {formatCount(count)}
    </>
  )
}

export function JobCounts({ query: { value, error }, workers }: { query: Query<Counts>; workers: number }) {
  if (error !== null) {
    return (
      <Notice tone="warning">
        <Message text={error.message} />
      </Notice>
    )
  }
  return (
    <Stats>
      {jobStateTitles.map(([state, title]) => (
        <Stat key={state} label={title}>
          <JobCount counts={value} state={state} />
        </Stat>
      ))}
      <Stat label="Workers">{formatCount(workers)}</Stat>
    </Stats>
  )
}
