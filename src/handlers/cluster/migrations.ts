/** ReportMigration, PromoteTopics and DescribeCopies: the state of migrations in their target. */
import { Refused } from '../../base/errors.ts'
import { isInternalTopic } from '../../broker/partitions/internal-topics.ts'
import { onCluster, onTopic } from '../../protocol/acl.ts'
import { DescribeCopies } from '../../protocol/apis/describe-copies.ts'
import { PromoteTopics } from '../../protocol/apis/promote-topics.ts'
import { ReportMigration } from '../../protocol/apis/report-migration.ts'
import { copyStates } from '../../protocol/migrations.ts'
import type { ResponseInput } from '../../protocol/notation.ts'
import { schemasTopicName } from '../../protocol/schemas-topic.ts'
import { accessTo } from '../access.ts'
import { handler } from '../handler.ts'
import { catchRefused } from '../request-parts.ts'

const textLengthMax = 255

export const reportMigrationHandler = handler(
  ReportMigration,
  accessTo(ReportMigration)
    .whole(
      () => onCluster('ClusterAction'),
      (error) => ({ ...error, topics: [] }),
    )
    // A claim can make a topic read-only, so it needs the same permission as an import.
    .guardedBy((request, { permissions }, next) => {
      const writable = (names: string[]) => names.filter((name) => permissions.has(onTopic('Write', name)))
      return next({ ...request, selected: writable(request.selected), claimed: writable(request.claimed) })
    })
    .visible('topics', ({ name }) => onTopic('Describe', name)),
  ({ ageMs, ...report }, { broker, arrivedMs }) =>
    catchRefused<ResponseInput<typeof ReportMigration>>(
      async () => {
        const { id, source, claimed } = report
        if ([id, source, ...claimed].some(({ length }) => length === 0 || length > textLengthMax))
          throw new Refused('INVALID_REQUEST', `a name must have 1 to ${textLengthMax} characters`)
        if (claimed.some((name) => isInternalTopic(name) || name === schemasTopicName))
          throw new Refused('INVALID_TOPIC_EXCEPTION', 'an internal topic cannot be a copy')
        const asOfMs = Math.max(0, Math.floor(arrivedMs - Math.max(0, ageMs)))
        await broker.migrationFence.report({ ...report, isComplete: ageMs >= 0, asOfMs })
        const { states, migrations } = broker.image.copies
        const { topics = [], isPromoted = false } = migrations.get(id) ?? {}
        const codeOf = (name: string) => copyStates.indexOf(states.get(name) ?? 'promoted')
        return { isPromoted, topics: topics.map((name) => ({ name, state: codeOf(name) })) }
      },
      (error) => ({ ...error, topics: [] }),
    ),
)

export const promoteTopicsHandler = handler(
  PromoteTopics,
  accessTo(PromoteTopics).whole(
    () => onCluster('Alter'),
    (error) => ({ ...error, unreachableBrokers: [] }),
  ),
  (promotion, { broker }) =>
    catchRefused(
      async () => ({ unreachableBrokers: await broker.migrationFence.promote(promotion) }),
      (error) => ({ ...error, unreachableBrokers: [] }),
    ),
)

export const describeCopiesHandler = handler(
  DescribeCopies,
  accessTo(DescribeCopies)
    .whole(
      () => onCluster('Describe'),
      (error) => ({ ...error, copies: [] }),
    )
    .redact((response, { permissions }) => ({
      ...response,
      copies: response.copies.map((copy) => ({
        ...copy,
        topics: copy.topics.filter((name) => permissions.has(onTopic('Describe', name))),
      })),
    })),
  (_request, { broker, arrivedMs }) => ({
    copies: broker.image.copies
      .summarize(arrivedMs)
      .map((copy) => ({ ...copy, state: copyStates.indexOf(copy.state) })),
  }),
)
