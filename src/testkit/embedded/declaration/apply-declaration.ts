/** Brings a cluster that has just started in line with its declaration file. */
import type { Admin, Producer } from '../../../../client/client.ts'
import { messageOf, Refused } from '../../../base/errors.ts'
import { brokerPrincipal } from '../../../base/request-origin.ts'
import type { LocalBroker } from '../../../broker/local-broker.ts'
import type { BrokerServices } from '../../../main.ts'
import { GatewayClient } from '../../../services/gateway/gateway-client.ts'
import { createMissingTopic } from '../initial-topics.ts'
import { applySchemas } from './apply-schemas.ts'
import type { ClusterDeclaration, DeclaredTopic } from './declaration.ts'
import { DeclarationError } from './declaration-error.ts'
import { type EncodedSeed, encodeSeed } from './seed-records.ts'

/** A broker of a cluster in which all brokers have registered. */
export interface DeclarationTarget {
  readonly broker: LocalBroker
  readonly services: BrokerServices
  readonly nowMs: number
  /** Resolves when the other brokers have caught up. */
  readonly replicated: () => Promise<void>
}

const seedsInFlightMax = 1000
/** Above any record that a broker accepts, so that only max.message.bytes limits their size. */
const requestBytesMax = 128 * 1024 * 1024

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
        else await updateTopic(client.admin(), topic)
      } catch (cause) {
        throw topicError(topic, cause)
      }
    }
    await replicated()
    await produceSeeds(
      client.producer({ requestBytesMax }),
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

async function updateTopic(
  admin: Admin,
  { name, partitions, replicationFactor, configs }: DeclaredTopic,
): Promise<void> {
  const existing = (await admin.describeTopics([name])).flatMap((topic) => topic.partitions)
  const replicas = existing[0]?.replicas.length
  const conflict = (what: string) =>
    new Error(`topic '${name}' exists with ${what}; declare that, or delete the topic or the data directory`)
  if (partitions !== undefined && partitions < existing.length)
    throw conflict(`${existing.length} partitions`)
  if (replicationFactor !== undefined && replicationFactor !== replicas)
    throw conflict(`a replication factor of ${replicas}`)
  if (Object.keys(configs).length > 0) await admin.alterConfigs({ type: 'topic', name }, configs)
  if (partitions !== undefined && partitions > existing.length) await admin.createPartitions(name, partitions)
}

/** Points to the config that the broker's message names first, or else to the topic. */
function topicError({ at, configLines }: DeclaredTopic, cause: unknown): DeclarationError {
  const reason = cause instanceof Refused ? cause.detail : messageOf(cause)
  const config = reason.match(/\w+(?:[.-]\w+)*/g)?.find((word) => configLines.has(word))
  return new DeclarationError(configLines.get(config ?? '') ?? at, reason, { cause })
}

async function produceSeeds(producer: Producer, seeds: readonly EncodedSeed[]): Promise<void> {
  const send = ({ at, record }: EncodedSeed) =>
    producer.send(record).then(
      () => null,
      (cause: unknown) =>
        new DeclarationError(at, `this record or its batch was rejected: ${messageOf(cause)}`, { cause }),
    )
  for (let from = 0; from < seeds.length; from += seedsInFlightMax) {
    const failures = await Promise.all(seeds.slice(from, from + seedsInFlightMax).map(send))
    for (const failure of failures) if (failure !== null) throw failure
  }
}
