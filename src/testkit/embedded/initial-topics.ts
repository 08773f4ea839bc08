/** Creates the topics that a cluster starts with. */
import { refusalOfLimits } from '../../base/cleanup-policy.ts'
import { Refused } from '../../base/errors.ts'
import { defaultFactor } from '../../broker/controller/new-topic.ts'
import type { LocalBroker } from '../../broker/local-broker.ts'
import { plainValues } from '../../config/plain-values.ts'
import type { KitContext } from './kit-context.ts'
import type { TopicOptions } from './options.ts'
import { pendingReplication } from './pending-work.ts'

export async function createInitialTopics(
  context: KitContext,
  topics: readonly TopicOptions[],
): Promise<void> {
  if (topics.length === 0) return
  const { view, waits } = context
  await whenBrokersRegistered(context)
  await Promise.all(topics.map((topic) => createMissingTopic(view.informed.broker, topic)))
  await waits.until('startCluster', () => pendingReplication(view))
}

/** The default replication factor and the placement of replicas depend on the registered brokers. */
export function whenBrokersRegistered({ view, waits }: KitContext): Promise<void> {
  return waits.until('startCluster', () =>
    view.informed.broker.image.brokers.size < view.nodes.length ? ['a broker is not registered'] : [],
  )
}

/** @throws Refused */
async function createMissingTopic(
  broker: LocalBroker,
  { name, partitions, replicationFactor, configs = {} }: TopicOptions,
): Promise<void> {
  const texts = Object.fromEntries(Object.entries(configs).map(([key, value]) => [key, String(value)]))
  try {
    const plain = plainValues(texts)
    const refusal = broker.image.topics.byName(name) === undefined ? refusalOfLimits({}, plain) : null
    if (refusal !== null) throw new Refused('INVALID_CONFIG', refusal)
    await broker.controller.createTopic({
      name,
      partitions: partitions ?? broker.settings.get('num.partitions'),
      ...(replicationFactor === undefined ? defaultFactor(broker) : { replicationFactor }),
      assignment: null,
      configs: new Map(Object.entries(plain)),
      validateOnly: false,
    })
  } catch (error) {
    if (!(error instanceof Refused)) throw error
    if (error.code === 'TOPIC_ALREADY_EXISTS') return
    throw new Refused(error.code, `topic '${name}' cannot be created: ${error.detail}`)
  }
}
