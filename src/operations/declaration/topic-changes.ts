/** The requests that create or change one topic. Each is first sent as a validation. */
import { type Admin, type CreatedTopic, KafkaError } from '../../../client/client.ts'
import {
  asKafkaError,
  checkQueueSupported,
  deadLetterConfig,
  setUpQueueGroup,
} from '../../../client/internal.ts'
import { queueConfig } from '../../protocol/queues.ts'
import type { DeclaredTopic } from './declaration.ts'
import { DeclarationError } from './declaration-error.ts'
import { alterGroup } from './queue-group.ts'
import {
  becomesQueue,
  changesGroup,
  differenceOf,
  isQueue,
  type TopicDifference,
} from './topic-difference.ts'
import { sizeConflictOf, topicError } from './topic-rules.ts'
import { readTopicStates } from './topic-states.ts'

/** Resolves with the size of a new topic, and with null for an existing one. @throws DeclarationError */
export async function changeTopic(
  admin: Admin,
  difference: TopicDifference,
  { validateOnly, start }: { readonly validateOnly: boolean; readonly start?: string },
): Promise<CreatedTopic | null> {
  const options = { validateOnly }
  const { declared, state, configs, partitions } = difference
  const { name, replicationFactor } = declared
  let created: CreatedTopic | undefined
  try {
    // The group comes first. A second run would take a topic that is a queue already for a complete one.
    if (changesGroup(difference)) await changeGroup(admin, difference, options)
    if (state === null) {
      const own = validateOnly ? declared.configs : configsToCreate(declared)
      const topic = { name, partitions: declared.partitions, replicationFactor, configs: own }
      ;[created] = await admin.createTopics([topic], options)
    } else if (configs.length > 0) {
      const changes = Object.fromEntries(configs.map(({ name, to }) => [name, to]))
      await admin.alterConfigs({ type: 'topic', name }, changes, options)
    }
    if (partitions !== null) await admin.createPartitions(name, partitions, options)
    return created ?? null
  } catch (cause) {
    const { code } = asKafkaError(cause)
    if (start === undefined || code !== 'TOPIC_ALREADY_EXISTS')
      throw topicError(declared, cause, lineOf(declared, code))
    return await changeTopic(admin, await differenceFromEarlyTopic(admin, declared), options)
  }
}

async function changeGroup(
  admin: Admin,
  difference: TopicDifference,
  options: { readonly validateOnly: boolean },
): Promise<void> {
  const { declared, missingDeadLetterTopic, group } = difference
  const { name, replicationFactor } = declared
  const deadLetterTopic = group?.changes.find((one) => one.name === deadLetterConfig)?.to || undefined
  if (becomesQueue(difference) || (missingDeadLetterTopic ?? deadLetterTopic) !== undefined)
    await admin.withCluster(async (cluster) => {
      await checkQueueSupported(cluster, name)
      await setUpQueueGroup(cluster, name, { replicationFactor, deadLetterTopic }, options)
    }, 'createQueue')
  await alterGroup(admin, difference, options)
}

/** A client has created the topic since the plan was made. @throws DeclarationError */
async function differenceFromEarlyTopic(admin: Admin, declared: DeclaredTopic): Promise<TopicDifference> {
  await admin.withCluster((cluster) => cluster.topic(declared.name), 'describeTopics')
  const state = (await readTopicStates(admin, [declared.name])).get(declared.name) ?? null
  if (state instanceof KafkaError) throw topicError(declared, state)
  const conflict = state && sizeConflictOf(declared, state)
  if (conflict) throw new DeclarationError(declared.sizeLines[conflict.key], conflict.reason)
  return differenceOf(declared, state, false)
}

/**
 * A request with every config counts as a description that is written back, whose defaults stay inherited. Leaving out
 * `lograft.queue: false`, which no default can change, makes the brokers store all the others.
 */
function configsToCreate({ configs }: DeclaredTopic): DeclaredTopic['configs'] {
  if (isQueue(configs)) return configs
  return Object.fromEntries(Object.entries(configs).filter(([name]) => name !== queueConfig))
}

function lineOf({ at, sizeLines }: DeclaredTopic, code: string) {
  if (code === 'INVALID_REPLICATION_FACTOR') return sizeLines.replicationFactor
  return code === 'INVALID_PARTITIONS' ? sizeLines.partitions : at
}
