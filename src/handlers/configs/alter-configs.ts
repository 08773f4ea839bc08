/** AlterConfigs, which resets settings that it does not name, and IncrementalAlterConfigs (KIP-339). */

import { hasSnapshotPolicy } from '../../base/cleanup-policy.ts'
import { errorName } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import { namingFault } from '../../broker/dead-letters/target-rules.ts'
import { isInternalTopic } from '../../broker/partitions/internal-topics.ts'
import { checkGroupConfigs, deadLetterTopicConfig } from '../../config/group-settings.ts'
import { isDynamicStore, parseScopedName, scopedName } from '../../config/scoped-names.ts'
import { isSettingName } from '../../config/settings.ts'
import { table, topicSettingDefaults } from '../../config/table.ts'
import { initialPartitionsConfig } from '../../config/topic-table.ts'
import { invalidSetting, listItems } from '../../config/values.ts'
import type { ConfigAlteration } from '../../machines/cluster/config-removals.ts'
import { checkGroupConfigsEnabled } from '../../machines/cluster/group-configs.ts'
import { afterGroupRemovals, unintendedLoss } from '../../machines/cluster/protected-topics.ts'
import { AlterConfigs } from '../../protocol/apis/alter-configs.ts'
import { IncrementalAlterConfigs } from '../../protocol/apis/incremental-alter-configs.ts'
import { handler, type RequestContext } from '../handler.ts'
import {
  catchRefused,
  distinct,
  type ErrorFields,
  mapBounded,
  noError,
  refuseRepeated,
} from '../request-parts.ts'
import { alterConfigsAccess, incrementalAlterConfigsAccess } from './access.ts'
import { type ConfigEntry, describeTopic } from './config-entries.ts'
import { brokerNameOf, configOperation, isThrottle, resourceType } from './config-resource.ts'
import { describeResource } from './describe-configs.ts'
import { type ResourceKind, withoutInherited, withSnapshotPolicyOf } from './write-back.ts'

interface Resource {
  readonly resourceType: number
  readonly resourceName: string
}
interface Alteration extends ConfigAlteration {
  readonly ifAbsent?: readonly string[]
  readonly validateOnly: boolean
}

export const alterConfigsHandler = handler(AlterConfigs, alterConfigsAccess, async (request, context) => {
  const repeated = repeatedKeys(request.resources)
  const responses = await mapBounded(request.resources, (resource) =>
    alter(resource, repeated, context, () => ({
      ...operationsOf(
        resource.configs.map((config) => ({ ...config, configOperation: configOperation.set })),
        () => '',
      ),
      replace: true,
      isGuarded: !isOwnClient(context),
      validateOnly: request.validateOnly,
    })),
  )
  return { responses }
})

export const incrementalAlterConfigsHandler = handler(
  IncrementalAlterConfigs,
  incrementalAlterConfigsAccess,
  async (request, context) => {
    const repeated = repeatedKeys(request.resources)
    const responses = await mapBounded(request.resources, (resource) =>
      alter(resource, repeated, context, () => {
        const current = (name: string) => currentOf(resource, name, context)
        const isGuarded = !isOwnClient(context)
        const { set, remove } = operationsOf(resource.configs, current)
        if (isGuarded) guardComputedPolicy(resource, resource.configs, set, current)
        return {
          set,
          remove,
          isGuarded,
          ifAbsent: resource.configs.filter(({ ifAbsent }) => ifAbsent).map(({ name }) => name),
          replace: false,
          validateOnly: request.validateOnly,
        }
      }),
    )
    return { responses }
  },
)

/** lograft's client, command line and HTTP API send only the values and deletions that their user has named. */
const isOwnClient = ({ software }: RequestContext): boolean => software.name === 'lograft'

/**
 * A policy that results from an append or a subtraction names snapshots even if the client does not know them. It must
 * therefore neither gain an item, nor pass for the intent to lower a limit.
 */
function guardComputedPolicy(
  { resourceName }: Resource,
  operations: readonly Operation[],
  set: Map<string, string>,
  current: (name: string) => string,
): void {
  const name = 'cleanup.policy'
  const operation = operations.find((one) => one.name === name)
  const policy = set.get(name) ?? ''
  if (!hasSnapshotPolicy(policy) || hasSnapshotPolicy(operation?.value)) return
  if (policy === current(name)) set.delete(name)
  else if (operation?.configOperation === configOperation.append)
    throw unintendedLoss(resourceName, name, policy)
}

/** Turns the inherited values that a client writes back into removals, so that they remain inherited. */
function keepingInherited(
  kind: ResourceKind,
  described: readonly ConfigEntry[],
  alteration: Alteration,
  { image }: Broker,
): Alteration {
  const { set, inherited } = withoutInherited(kind, described, alteration.set, image.finalizedLevel)
  return { ...alteration, set, remove: [...alteration.remove, ...inherited] }
}

/** Whether only replication throttles change. Internal topics allow that, because they are reassigned like others. */
function isOnlyThrottles({ set, remove, replace }: Alteration): boolean {
  return !replace && [...set.keys(), ...remove].every(isThrottle)
}

const keyOf = ({ resourceType, resourceName }: Resource): string => `${resourceType} ${resourceName}`

function repeatedKeys(resources: readonly Resource[]): Set<string> {
  return new Set(
    distinct(resources, keyOf).flatMap(({ part, isRepeated }) => (isRepeated ? keyOf(part) : [])),
  )
}

async function alter(
  resource: Resource,
  repeated: ReadonlySet<string>,
  context: RequestContext,
  alteration: () => Alteration,
) {
  const { broker } = context
  const { resourceType: type, resourceName } = resource
  const resourceFields = { resourceType: type, resourceName }
  return await catchRefused(
    async () => {
      refuseRepeated(repeated.has(keyOf(resource)), `'${resourceName}'`)
      const describe = () => describeResource({ ...resourceFields, configurationKeys: null }, context)
      if (type === resourceType.topic) {
        await alterTopic(broker, resourceName, alteration())
      } else if (type === resourceType.group) {
        await alterGroup(broker, resourceName, keepingInherited('group', describe(), alteration(), broker))
      } else {
        const id = alteredBroker(resource, broker, alteration)
        const described = id === String(broker.nodeId) ? describe() : []
        const change = { broker: id, ...keepingInherited('broker', described, alteration(), broker) }
        checkStores(broker, change)
        await broker.controller.alterBrokerConfigs(change)
      }
      return { ...resourceFields, ...noError }
    },
    (error) => {
      if (!isOwnClient(context)) reportRefusal(broker, resource, error)
      return { ...resourceFields, ...error }
    },
  )
}

/** Some clients, such as kafkajs, show only the error code. Brokers are left out, because their values may be secrets. */
function reportRefusal(broker: Broker, resource: Resource, { errorCode, errorMessage }: ErrorFields): void {
  const { resourceType: type, resourceName: name } = resource
  const isTopic = type === resourceType.topic
  if (errorName(errorCode) !== 'INVALID_CONFIG' || !(isTopic || type === resourceType.group)) return
  const subject = `${isTopic ? 'topic' : 'group'} '${name}'`
  broker.hourlyEvents.reportLimited(`refused ${subject} ${errorMessage}`, {
    level: 'warn',
    event: 'config.refused',
    message: `a change of the configs of ${subject} was refused: ${errorMessage}`,
    ...(isTopic ? { topic: name } : { groupId: name }),
  })
}

async function alterTopic(broker: Broker, name: string, alteration: Alteration): Promise<void> {
  if (isInternalTopic(name) && !isOnlyThrottles(alteration))
    throw new Refused('INVALID_REQUEST', `topic '${name}' is internal: its settings are fixed`)
  const topic = broker.image.topics.byName(name)
  const described =
    topic === undefined
      ? []
      : describeTopic(
          broker.settings,
          { ...topic, configs: withSnapshotPolicyOf(topic.configs, alteration.set) },
          null,
        )
  const change = keepingInherited('topic', described, alteration, broker)
  const isReported = topic !== undefined && change.isGuarded === true && !change.validateOnly
  await broker.controller.alterTopicConfigs({ topic: name, ...change })
  if (isReported && change.set.has(initialPartitionsConfig)) reportDeclaredFact(broker, name)
}

/** Kafka's clients do not find this config in a description, so a tool that declares it never sees it applied. */
function reportDeclaredFact(broker: Broker, topic: string): void {
  const message =
    `a client has set ${initialPartitionsConfig} of topic '${topic}', which the cluster records itself and does not list for Kafka's tools. ` +
    "A tool that declares it keeps reporting a difference: remove it from the tool's declaration"
  broker.hourlyEvents.reportLimited(message, { level: 'warn', event: 'config.ignored', message, topic })
}

/**
 * As in Kafka, a broker validates its own settings. The exception is lograft.broker.degraded, which any broker accepts,
 * because operators need it for one that is sick or down.
 */
function alteredBroker(resource: Resource, broker: Broker, alteration: () => Alteration): string {
  const { resourceType: type, resourceName: id } = resource
  if (type !== resourceType.broker || !/^(0|[1-9]\d*)$/.test(id)) return brokerNameOf(resource, broker)
  const { set, remove, replace } = alteration()
  if (replace || [...set.keys(), ...remove].join() !== 'lograft.broker.degraded')
    return brokerNameOf(resource, broker)
  if (!broker.image.brokers.has(Number(id)))
    throw new Refused('BROKER_ID_NOT_REGISTERED', `broker ${id} is not registered`)
  return id
}

async function alterGroup(broker: Broker, groupId: string, alteration: Alteration): Promise<void> {
  const { image, settings } = broker
  // Check the feature level first, because the controller may run a release that does not know the config.
  checkGroupConfigsEnabled(image, alteration.set)
  checkGroupConfigs(settings, afterGroupRemovals(image, { groupId, ...alteration }).remaining, alteration.set)
  await checkDeadLetterTopic(broker, alteration.set.get(deadLetterTopicConfig)?.trim() ?? '')
  const groupsMax = settings.get('lograft.groups.max')
  await broker.controller.alterGroupConfigs({ groupId, ...alteration, groupsMax })
}

/** Kafka checks this only at a write. Here dead letters that cannot be written would eventually stop the queue. */
async function checkDeadLetterTopic(broker: Broker, topic: string): Promise<void> {
  if (topic === '' || namingFault(broker, topic) === null) return
  // The cause may just have been corrected through a different broker.
  await broker.controller.catchUp()
  const fault = namingFault(broker, topic)
  if (fault !== null) throw invalidSetting(deadLetterTopicConfig, `cannot be set: ${fault}`)
}

interface Operation {
  readonly name: string
  readonly configOperation: number
  readonly value: string | null
}

function operationsOf(configs: readonly Operation[], current: (name: string) => string) {
  const set = new Map<string, string>()
  const remove: string[] = []
  const seen = new Set<string>()
  for (const { name, configOperation: operation, value } of configs) {
    if (seen.has(name)) throw new Refused('INVALID_REQUEST', `setting '${name}' is named more than once`)
    seen.add(name)
    switch (operation) {
      case configOperation.set:
        set.set(name, givenValue(name, value))
        break
      case configOperation.delete:
        remove.push(name)
        break
      case configOperation.append:
      case configOperation.subtract: {
        if (!isList(name))
          throw new Refused('INVALID_CONFIG', `setting '${name}' is not a list: set it or delete it`)
        const items = new Set(listItems(current(name)))
        for (const item of listItems(givenValue(name, value))) {
          if (operation === configOperation.append) items.add(item)
          else items.delete(item)
        }
        set.set(name, [...items].join(','))
        break
      }
      default:
        throw new Refused('INVALID_REQUEST', `there is no config operation ${operation}`)
    }
  }
  return { set, remove }
}

/** The current value, which append and subtract change. */
function currentOf(resource: Resource, name: string, { broker }: RequestContext): string {
  const brokerName = topicSettingDefaults.get(name) ?? name
  const inherited = isSettingName(brokerName) ? broker.settings.describe(brokerName).text : ''
  if (resource.resourceType !== resourceType.topic) return inherited
  return broker.image.topics.byName(resource.resourceName)?.configs.get(name) ?? inherited
}

function givenValue(name: string, value: string | null): string {
  if (value === null) throw new Refused('INVALID_REQUEST', `setting '${name}' needs a value`)
  return value
}

function isList(name: string): boolean {
  const broker = topicSettingDefaults.get(name) ?? name
  return isSettingName(broker) && table[broker].type === 'list'
}

interface StoreChange {
  /** The id of the broker, or '' for all. */
  readonly broker: string
  readonly set: ReadonlyMap<string, string>
}

/**
 * Opens a new keystore or truststore before the cluster stores its location.
 * @throws Refused INVALID_REQUEST, INVALID_CONFIG
 * @source KIP-226
 */
function checkStores({ settings, tls }: Broker, { broker, set }: StoreChange): void {
  const names = [...set.keys()].filter(isDynamicStore)
  if (names.length > 0 && broker === '')
    throw new Refused('INVALID_REQUEST', `setting '${names[0]}' belongs to a single broker: name its id`)
  for (const listener of new Set(names.flatMap((name) => parseScopedName(name)?.scope ?? []))) {
    const current = settings.ofListener(listener)
    const changed = (name: string) => set.get(scopedName(listener, name))?.trim()
    tls.validate(listener, {
      get: (name) => changed(name) ?? current.get(name),
      nameOf: (name) => (changed(name) === undefined ? current.nameOf(name) : scopedName(listener, name)),
    })
  }
}
