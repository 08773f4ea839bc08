/** The counts of jobs that `group describe` shows. */
import { type Admin, type GroupDescription, KafkaError } from '../../../client/client.ts'
import {
  type JobCounts,
  type JobState,
  jobStates,
  type TopicJobs,
} from '../../protocol/apis/describe-jobs.ts'
import { CommandError } from './errors.ts'
import { print, printTable, printWarning } from './terminal.ts'

/** @param isRequested false when no flag has asked for the counts, whose lack then does not fail the command */
export async function jobsOf(
  admin: Admin,
  { groupId, type }: GroupDescription,
  isRequested: boolean,
): Promise<JobCounts | undefined> {
  if (type !== 'share')
    throw new CommandError(`--jobs needs a share group, and ${groupId} is a ${type} group`)
  try {
    return await admin.jobCounts(groupId)
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error
    const isSupported = error.code !== 'UNSUPPORTED_VERSION'
    if (isRequested) throw isSupported ? error : new CommandError('--jobs needs a lograft cluster')
    if (isSupported) printWarning(`the jobs cannot be counted: ${error.message}`)
    return undefined
  }
}

export function cellOf(jobs: Omit<TopicJobs, 'topic'>, state: JobState): string | number {
  if (!jobs.incomplete.includes(state)) return jobs[state]
  return jobs[state] === 0 ? '?' : `${jobs[state]}+`
}

export async function printJobs({ topics, deadLetterTopic }: JobCounts): Promise<void> {
  if (topics.length === 0) return
  await printTable(
    ['  TOPIC', ...jobStates.map((state) => state.toUpperCase())],
    topics.map((jobs) => [`  ${jobs.topic}`, ...jobStates.map((state) => cellOf(jobs, state))]),
  )
  if (topics.some(({ incomplete }) => incomplete.length > 0))
    await print('  + and ? mean that not all jobs could be counted; see "Offsets and lag" in docs/queues.md')
  if (deadLetterTopic !== null) await print(`  dead letters are in topic ${deadLetterTopic}`)
  await print('')
}
