/** The requests that create or change one topic. Each is first sent as a validation. */
import type { Admin, CreatedTopic } from '../../../../client/client.ts'
import { asKafkaError, checkQueueSupported, setUpQueueGroup } from '../../../../client/internal.ts'
import type { DeclaredTopic } from '../../../testkit/embedded/declaration/declaration.ts'
import { topicError } from '../../../testkit/embedded/declaration/topic-rules.ts'
import { becomesQueue, type TopicDifference } from './topic-difference.ts'

/** Resolves with the size of a new topic, and with null for an existing one. @throws DeclarationError */
export async function changeTopic(
  admin: Admin,
  difference: TopicDifference,
  options: { readonly validateOnly: boolean },
): Promise<CreatedTopic | null> {
  const { declared, state, configs, partitions } = difference
  const { name, replicationFactor } = declared
  let created: CreatedTopic | undefined
  try {
    // The group comes first. A second run would take a topic that is a queue already for a complete one.
    if (becomesQueue(difference))
      await admin.withCluster(async (cluster) => {
        await checkQueueSupported(cluster, name)
        await setUpQueueGroup(cluster, name, { replicationFactor }, options)
      }, 'createQueue')
    if (state === null) {
      const topic = { name, partitions: declared.partitions, replicationFactor, configs: declared.configs }
      ;[created] = await admin.createTopics([topic], options)
    } else if (configs.length > 0) {
      const changes = Object.fromEntries(configs.map(({ name, to }) => [name, to]))
      await admin.alterConfigs({ type: 'topic', name }, changes, options)
    }
    if (partitions !== null) await admin.createPartitions(name, partitions, options)
    return created ?? null
  } catch (cause) {
    throw topicError(declared, cause, lineOf(declared, asKafkaError(cause).code))
  }
}

function lineOf({ at, sizeLines }: DeclaredTopic, code: string) {
  if (code === 'INVALID_REPLICATION_FACTOR') return sizeLines.replicationFactor
  return code === 'INVALID_PARTITIONS' ? sizeLines.partitions : at
}
