/** Describes and promotes the topics of a cluster that migrations have copied. */

import { KafkaError } from '../../../client/client.ts'
import { type Cluster, refused } from '../../../client/internal.ts'
import { DescribeCopies } from '../../protocol/apis/describe-copies.ts'
import { PromoteTopics } from '../../protocol/apis/promote-topics.ts'
import { type CopySummary, copyStateOf, isLive } from '../../protocol/migrations.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { count, duration } from './format.ts'

/** Resolves with nothing for Apache Kafka. @throws KafkaError */
export function describeCopies(cluster: Cluster): Promise<CopySummary[]> {
  return cluster.retry('the copies', async () => {
    if (!(await cluster.supports('any', DescribeCopies))) return []
    const { errorCode, errorMessage, copies } = await cluster.request('any', DescribeCopies, {})
    if (errorCode !== 0) throw refused(errorCode, 'the copies', errorMessage)
    return copies.map((copy) => ({ ...copy, state: copyStateOf(copy.state) }))
  })
}

/** Resolves with the brokers that could not be reached. @throws KafkaError */
export function requestPromotion(
  cluster: Cluster,
  request: RequestOf<typeof PromoteTopics>,
): Promise<number[]> {
  return cluster.retry('the promotion', async () => {
    if (!(await cluster.supports('controller', PromoteTopics)))
      throw new KafkaError('UNSUPPORTED_VERSION', 'a promotion needs lograft 0.10 or later')
    const response = await cluster.request('controller', PromoteTopics, request)
    if (response.errorCode !== 0) throw refused(response.errorCode, 'the promotion', response.errorMessage)
    return response.unreachableBrokers
  })
}

const nouns = { standby: 'read-only standby', agreed: 'agreed copy' }

/** Returns a line for each copy that is not live yet. */
export function copyLines(copies: readonly CopySummary[]): string[] {
  return copies
    .filter(({ state }) => !isLive(state))
    .map(({ source, state, topics, ageMs, isComplete, problems }) => {
      const noun = state === 'standby' || state === 'agreed' ? nouns[state] : 'copy'
      const age = isComplete ? `${duration(ageMs)} old` : `INCOMPLETE since its start ${duration(ageMs)} ago`
      const trouble = problems === 0 ? '' : `; lograft migrate reports ${count(problems, 'problem')}`
      return `${noun} of ${source}: ${count(topics.length, 'topic')}, ${age}${trouble}`
    })
}
