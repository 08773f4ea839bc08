/** Brings a cluster that has just started in line with its declaration file. */
import type { Admin } from '../../../../client/client.ts'
import { brokerPrincipal } from '../../../base/request-origin.ts'
import type { LocalBroker } from '../../../broker/local-broker.ts'
import type { BrokerServices } from '../../../main.ts'
import { describeGrowth, growthWarning } from '../../../operations/add-partitions.ts'
import { GatewayClient } from '../../../services/gateway/gateway-client.ts'
import { createMissingTopic } from '../initial-topics.ts'
import { applySchemas } from './apply-schemas.ts'
import type { ClusterDeclaration, DeclaredTopic } from './declaration.ts'
import { encodeSeed, produceSeeds, seedProducerOptions } from './seed-records.ts'
import { sizeConflictOf, topicError } from './topic-rules.ts'

/** A broker of a cluster in which all brokers have registered. */
export interface DeclarationTarget {
  readonly broker: LocalBroker
  readonly services: BrokerServices
  readonly nowMs: number
  /** Resolves when the other brokers have caught up. */
  readonly replicated: () => Promise<void>
}

/**
 * @param isFirstStart whether the brokers have started without data. A topic that exists then has just been created by
 * a client that was waiting for the port, and is seeded too.
 * @throws DeclarationError
 */
export async function applyDeclaration(
  { broker, services, nowMs, replicated }: DeclarationTarget,
  declaration: ClusterDeclaration,
  isFirstStart: boolean,
): Promise<void> {
  const schemas = await applySchemas(services, declaration, nowMs)
  const seeds = declaration.topics.flatMap(({ name, records }) =>
    records.map((seed) => encodeSeed(name, seed, schemas)),
  )
  const client = new GatewayClient(services.gateway, {
    origin: { listener: 'TESTKIT', principal: brokerPrincipal(broker.nodeId), address: '127.0.0.1' },
    clientId: 'lograft-declaration',
    event: 'registry.client',
    onEvent: () => {},
  })
  const created = new Set<string>()
  try {
    for (const topic of declaration.topics) {
      try {
        if (await createMissingTopic(broker, topic)) created.add(topic.name)
        else await updateTopic(client.admin(), topic, isFirstStart)
      } catch (cause) {
        throw topicError(topic, cause)
      }
    }
    await replicated()
    await produceSeeds(
      client.producer(seedProducerOptions),
      seeds.filter(({ record }) => isFirstStart || created.has(record.topic)),
    )
    await replicated()
  } catch (error) {
    // Only new topics are seeded, so one that stayed in `dataDir` would lack its records for good.
    // The deletion may be disabled, and its failure must not hide the mistake in the file.
    if (created.size > 0) await Promise.allSettled([client.admin().deleteTopics([...created])])
    throw error
  } finally {
    await client.close({ timeoutMs: 0 })
  }
}

async function updateTopic(admin: Admin, declared: DeclaredTopic, isFirstStart: boolean): Promise<void> {
  const { name, partitions, configs } = declared
  const existing = (await admin.describeTopics([name])).flatMap((topic) => topic.partitions)
  const replicationFactors = existing.slice(0, 1).map(({ replicas }) => replicas.length)
  const conflict = sizeConflictOf(declared, { partitions: existing.length, replicationFactors })
  if (conflict !== null)
    throw new Error(`${conflict.reason}; declare that, or delete the topic or the data directory`)
  if (partitions !== undefined && partitions > existing.length && !isFirstStart) {
    const growth = await describeGrowth(admin, name, partitions)
    const warning = growthWarning({ ...growth, newPolicy: configs['cleanup.policy'] })
    if (warning !== null)
      throw new Error(
        `${warning}. To add the partitions, declare ${existing.length} for now, and run lograft topic alter ${name} --partitions ${partitions}`,
      )
  }
  if (Object.keys(configs).length > 0) await admin.alterConfigs({ type: 'topic', name }, configs)
  if (partitions !== undefined && partitions > existing.length) await admin.createPartitions(name, partitions)
}
