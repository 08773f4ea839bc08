/**
 * Decisions about brokers: registration, retirement, dynamic settings, and the
 * producer ids that they allocate.
 */

import { Refused } from '../../base/errors.ts'
import { hostOf } from '../../base/hosts.ts'
import { brokerOf, incarnationOf, memberOf } from '../../base/member.ts'
import { isSettingName } from '../../config/settings.ts'
import { checkNoAcls } from './acls.ts'
import type { ClusterChange } from './changes.ts'
import type { ClusterCommand } from './commands.ts'
import { checkNamedControllers, namedControllers } from './controllers.ts'
import { isEnabled } from './features.ts'
import { firstFreeProducerId } from './producer-id-ranges.ts'
import { afterBrokerRemovals } from './protected-topics.ts'
import { diskHistoryOf, registerDisk, replicasOn } from './replaced-disks.ts'
import type { ClusterState, RegisteredBroker } from './state.ts'
import { checkDynamic, storedBrokerConfig } from './stored-configs.ts'
import { checkNoTieredTopics } from './tiered-topics.ts'

type Command<T extends ClusterCommand['type']> = Extract<ClusterCommand, { type: T }>

/** @throws Refused */
export function checkNotRetired(state: Readonly<ClusterState>, id: number): void {
  if (!state.retired.has(id)) return
  throw new Refused(
    'DUPLICATE_BROKER_REGISTRATION',
    `broker ${id} was removed from this cluster: start it with an empty data directory and an id that was never used`,
  )
}

export function registerBroker(state: Readonly<ClusterState>, command: Command<'registerBroker'>) {
  const { type, freshClusterId, isRevocable = false, requiresNoAcls = false, ...broker } = command
  const { id, maxLevel } = broker
  if (id < 0) throw new Refused('INVALID_REQUEST', `the node id ${id} is negative`)
  const known = state.brokers.get(id)
  if (known !== undefined && isOutdated(known, broker)) {
    const disk = `${known.diskId}, epoch ${known.diskEpoch ?? 0}`
    throw new Refused(
      'STALE_BROKER_EPOCH',
      `broker ${id} is registered with a different disk (${disk}), or with newer data`,
    )
  }
  checkNotRetired(state, id)
  if (maxLevel < state.finalizedLevel) {
    throw new Refused(
      'UNSUPPORTED_VERSION',
      `the cluster is at feature level ${state.finalizedLevel}, which broker ${id} does not support: upgrade that broker`,
    )
  }
  if (broker.hasObjectStore !== true) checkNoTieredTopics(state, id)
  if (requiresNoAcls) checkNoAcls(state)
  const changes: ClusterChange[] = []
  const clusterId = state.clusterId === '' ? freshClusterId : state.clusterId
  if (state.clusterId === '') {
    changes.push({ type: 'clusterFormed', clusterId }, { type: 'levelFinalized', level: maxLevel })
  }
  const history = diskHistoryOf(state, isRevocable ? known : undefined)
  if (
    known === undefined ||
    history.formerDisks.length < (known.formerDisks?.length ?? 0) ||
    known.isReturning === true ||
    !isSame(known, broker) ||
    mayBeIncomplete(state, broker)
  )
    changes.push({
      type: 'brokerRegistered',
      ...broker,
      isReturning: false,
      isDraining: known?.isDraining ?? false,
      degradedBy: known?.degradedBy ?? '',
      ...history,
    })
  return { changes, reply: { clusterId } }
}

/** Returns the member id of a broker's replica of the metadata log. */
export function metadataMemberOf({
  id,
  incarnation = 0,
}: Pick<RegisteredBroker, 'id' | 'incarnation'>): number {
  return memberOf(id, incarnation)
}

/** Whether a member of the metadata log has been replaced by a later one on its broker. */
export function isSuperseded(
  member: number,
  registrations: Iterable<Pick<RegisteredBroker, 'id' | 'incarnation'>>,
): boolean {
  for (const { id, incarnation = 0 } of registrations)
    if (id === brokerOf(member)) return incarnationOf(member) < incarnation
  return false
}

type BrokerDisk = Pick<RegisteredBroker, 'diskId' | 'diskEpoch'>

/** Whether a broker with this disk may have lost votes or records that it has acknowledged. */
export function isOutdated(known: BrokerDisk, { diskId, diskEpoch = 0 }: BrokerDisk): boolean {
  return diskId !== known.diskId || diskEpoch < (known.diskEpoch ?? 0)
}

/** Registers an empty disk for a broker. The reply lists the lost replicas: later ones were never on the old disk. */
export function replaceDisk(state: Readonly<ClusterState>, { id, freshDiskId }: Command<'replaceDisk'>) {
  const { changes, diskEpoch, incarnation } = registerDisk(state, id, { diskId: freshDiskId, diskEpoch: 0 })
  const lostReplicas = replicasOn(state, id)
  return { changes, reply: { diskEpoch, incarnation, lostReplicas } }
}

function isSame(known: RegisteredBroker, broker: RegisteredBroker): boolean {
  return (
    (known.diskEpoch ?? 0) === (broker.diskEpoch ?? 0) &&
    (known.incarnation ?? 0) === (broker.incarnation ?? 0) &&
    known.host === broker.host &&
    known.port === broker.port &&
    known.rack === broker.rack &&
    hostOf(known) === hostOf(broker) &&
    (known.hasObjectStore ?? false) === (broker.hasObjectStore ?? false) &&
    known.peerHost === broker.peerHost &&
    known.peerPort === broker.peerPort &&
    known.maxLevel === broker.maxLevel &&
    endpointsText(known) === endpointsText(broker)
  )
}

const endpointsText = ({ endpoints = [] }: RegisteredBroker): string =>
  endpoints.map(({ name, protocol, host, port }) => `${name} ${protocol} ${host} ${port}`).join()

/**
 * Whether a registration must be replicated again although it is unchanged. A broker of a release below level 3 omits
 * endpoints from its image, and so lacks them after its upgrade. That matters if `host` and `port` do not imply them.
 * Below level 4 the same holds for the name of its host, and for its object store.
 */
function mayBeIncomplete(state: Readonly<ClusterState>, broker: RegisteredBroker): boolean {
  const { endpoints = [], hostName = '' } = broker
  if ((hostName !== '' || broker.hasObjectStore === true) && !isEnabled(state, 'incarnations')) return true
  const isPlain = endpoints.length <= 1 && endpoints.every(({ protocol }) => protocol === 'PLAINTEXT')
  return !isPlain && !isEnabled(state, 'finalizedLevels')
}

/** Removes a broker forever: its id cannot come back. Its replicas must have been reassigned before. */
export function retireBroker(state: Readonly<ClusterState>, command: Command<'retireBroker'>) {
  const { id } = command
  // A founder is a controller even if it has never started.
  if (state.retired.has(id) || !(state.brokers.has(id) || namedControllers(state).includes(id))) {
    const why = state.retired.has(id) ? 'was already removed from this cluster' : 'is not registered'
    throw new Refused('BROKER_ID_NOT_REGISTERED', `broker ${id} ${why}`)
  }
  for (const topic of state.topics.all()) {
    const index = topic.placements.findIndex((replicas) => replicas.includes(id))
    if (index < 0) continue
    throw new Refused(
      'INVALID_REQUEST',
      `broker ${id} still holds replicas (${topic.name}-${index}): reassign its partitions first`,
    )
  }
  return { changes: [{ type: 'brokerRetired' as const, id }], reply: null }
}

export function alterBrokerConfigs(state: Readonly<ClusterState>, command: Command<'alterBrokerConfigs'>) {
  // Accept the removal of any setting, because Kafka's tools remove the throttles of every broker after a
  // reassignment, whether they were set or not.
  for (const name of command.remove) if (isSettingName(name)) checkDynamic(name)
  const configs = afterBrokerRemovals(state, command).remaining
  for (const [name, value] of command.set) configs.set(name, storedBrokerConfig(state, name, value))
  checkNamedControllers(state, command.broker, command.set)
  const change: ClusterChange = { type: 'brokerConfigsChanged', broker: command.broker, configs }
  return { changes: command.validateOnly ? [] : [change], reply: null }
}

/**
 * Allocates a block of ids to one broker. Ids that the broker has not used when it stops are lost, which does
 * not matter: there are 2^53.
 */
export function allocateProducerIds(state: Readonly<ClusterState>, command: Command<'allocateProducerIds'>) {
  if (!(command.count >= 1))
    throw new Refused('INVALID_REQUEST', `a block cannot have ${command.count} producer ids`)
  const first = firstFreeProducerId(state)
  const change: ClusterChange = { type: 'producerIdsAllocated', next: first + command.count }
  return { changes: [change], reply: { first, count: command.count } }
}
