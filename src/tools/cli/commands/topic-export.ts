/** `lograft topic export [NAME...]` */
import { type Admin, BrokerRefused, KafkaError } from '../../../../client/client.ts'
import { mapConcurrently, throwErrors } from '../../../../client/internal.ts'
import { isInternalTopic } from '../../../broker/partitions/internal-topics.ts'
import type { TopicFields } from '../../../operations/declaration/declaration.ts'
import { declarationText } from '../../../operations/declaration/declaration-text.ts'
import { customGroupConfigs, readGroupConfigs } from '../../../operations/declaration/queue-group.ts'
import { declarableConfigs, isQueue } from '../../../operations/declaration/topic-difference.ts'
import { readTopicStates, type TopicState } from '../../../operations/declaration/topic-states.ts'
import { nullIfRefused } from '../../../operations/errors.ts'
import { schemasTopicName } from '../../../protocol/schemas-topic.ts'
import { UsageError } from '../errors.ts'
import { printBytes, printJson, printWarning } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

const isDeclarable = (name: string): boolean => !isInternalTopic(name) && name !== schemasTopicName

export function runTopicExport(names: readonly string[], flags: ClientFlags): Promise<void> {
  const internal = names.find((name) => !isDeclarable(name))
  if (internal !== undefined) throw new UsageError(`topic ${internal} is internal, so no file can declare it`)
  return withClient(flags, async (client) => {
    const admin = client.admin()
    const wanted =
      names.length > 0 ? names : (await admin.listTopics()).map(({ name }) => name).filter(isDeclarable)
    const states: TopicState[] = []
    const failures: KafkaError[] = []
    for (const [name, lookup] of await readTopicStates(admin, [...new Set(wanted)])) {
      if (lookup instanceof KafkaError) failures.push(lookup)
      else if (lookup !== null) states.push(lookup)
      else if (names.length > 0)
        failures.push(new BrokerRefused('UNKNOWN_TOPIC_OR_PARTITION', `topic ${name}`))
    }
    // A file that lacks a topic's configs would look complete, so nothing is printed.
    throwErrors(failures)
    const { shortTopics = [] } = (await nullIfRefused(admin.describeBalancer())) ?? {}
    // In a file, a factor that has yet to grow would become a choice.
    const unchosen = new Set(shortTopics.flatMap(({ topic, growth }) => (growth === 'kept' ? [] : topic)))
    const topics = await mapConcurrently(states, async (state) => ({
      ...topicOf(unchosen.has(state.name) ? { ...state, replicationFactors: [] } : state),
      ...(isQueue(state.configs) && (await groupOf(admin, state.name))),
    }))
    return flags.json === true ? printJson({ topics }) : printBytes(Buffer.from(declarationText(topics)))
  })
}

/** Applying a file gives a queue the configs of a new one, so only those that differ are written. */
async function groupOf(admin: Admin, queue: string): Promise<Pick<TopicFields, 'groupConfigs'>> {
  const groupConfigs = customGroupConfigs(queue, await readGroupConfigs(admin, queue))
  return Object.keys(groupConfigs).length === 0 ? {} : { groupConfigs }
}

function topicOf(state: TopicState): TopicFields {
  const { name, partitions, replicationFactors, overrides, configs } = state
  if (replicationFactors.length > 1)
    printWarning(`the file omits the replication factor of ${name}, which differs between its partitions`)
  for (const config of overrides.keys())
    if (!Object.hasOwn(configs, config))
      printWarning(`the file omits ${config} of ${name}, whose value the broker hides`)
  return {
    name,
    partitions,
    ...(replicationFactors.length === 1 && { replicationFactor: replicationFactors[0] }),
    configs: declarableConfigs(state),
  }
}
