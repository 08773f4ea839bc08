/** `lograft cluster status` */

import {
  type BalancerDescription,
  type BrokerStorage,
  type BrokerVitals,
  type ClientOptions,
  type ClusterDescription,
  type FeatureDescription,
  KafkaError,
  type Logger,
  type OngoingReassignment,
  type QuorumDescription,
  type QuorumReplica,
  type TopicMetadata,
} from '../../../../client/client.ts'
import {
  Admin,
  Cluster,
  findFeatureLevel,
  formatAddress,
  partitionName,
  partitionsOf,
  reportStorage,
  settingsOf,
} from '../../../../client/internal.ts'
import { sharingHost } from '../../../base/hosts.ts'
import { countSpace, hasProblem, type PartitionProblem } from '../../../broker/health/partition-problems.ts'
import { hasMachine } from '../../../broker/partitions/internal-topics.ts'
import { vitalsFieldsOf } from '../../../operations/vitals-fields.ts'
import { copyLines, describeCopies } from '../copies.ts'
import { CommandError } from '../errors.ts'
import { findFailingUploads, printFailingUploads } from '../failing-uploads.ts'
import { brokerNames, count, nullIfUnknown } from '../format.ts'
import { findFullBrokers, printFullBrokers } from '../full-brokers.ts'
import { growthLines, growthProblemsOf, growthStatusOf } from '../growth-status.ts'
import { explainReassignments, printReassignments } from '../reassignment-waits.ts'
import {
  printThrottledTopics,
  type ReplicationConfigs,
  replicationConfigsOf,
  throttledTopicsOf,
} from '../replication-configs.ts'
import { printSlowBrokers, slownessProblemsOf } from '../slow-brokers.ts'
import { printStalledHolds } from '../stalled-holds.ts'
import { printStorageProblems, storageProblemsOf } from '../storage-problems.ts'
import { print, printJson, printTable, printWarning } from '../terminal.ts'
import { findUnconfirmedLeaders } from '../unconfirmed-leaders.ts'
import { type ClientFlags, withClientOptions } from '../with-client.ts'

type StatusFlags = ClientFlags & { readonly check?: boolean }

export function runClusterStatus(flags: StatusFlags): Promise<void> {
  return withClientOptions(flags, async (options) => {
    const quiet = { ...options, logger: waitingLogger() }
    const connections = new Cluster(settingsOf(quiet))
    await reportStatus(connections, quiet, flags).finally(() => connections.close())
  })
}

/** Says once that the command is waiting. Each of its requests would otherwise warn of the same cause. */
function waitingLogger(): Logger {
  let hasWarned = false
  const warn = (_details: object, message: string): void => {
    if (!hasWarned)
      printWarning(
        `waiting for the cluster, which may be starting: ${message.replace(/^.*?retrying after an error: /, '')}`,
      )
    hasWarned = true
  }
  return { debug: () => {}, info: () => {}, warn, error: warn }
}

async function reportStatus(connections: Cluster, options: ClientOptions, flags: StatusFlags): Promise<void> {
  const admin = new Admin(connections, {})
  const reports = new Admin(connections, { timeoutMs: reportsTimeoutMs })
  // Reach a broker first, or the short waits for the controller would end while the cluster is still starting.
  const cluster = await admin.describeCluster()
  const controller = cluster.controllerId < 0 ? new Admin(connections, { timeoutMs: electionMs }) : reports
  const unreported: string[] = []
  const reportOf = <T>(what: string, response: Promise<T>): Promise<T | null> =>
    response.catch((error: unknown) => {
      if (!(error instanceof KafkaError && (error.code === 'UNSUPPORTED_VERSION' || error.retriable)))
        throw error
      // A broker without the API has nothing to report, as Kafka has no balancer.
      if (error.code !== 'UNSUPPORTED_VERSION') unreported.push(what)
      return null
    })
  const [topics, quorum, reassignments, features, balancer, storage, vitals] = await Promise.all([
    admin.listTopics({ internal: true }),
    reportOf('the controller quorum', controller.describeQuorum()),
    reportOf('reassignments', controller.listPartitionReassignments()),
    reportOf('the feature level', controller.describeFeatures()),
    reportOf('the balancer', reports.describeBalancer()),
    reportOf(
      'storage',
      connections.runInScope('describeStorage', { timeoutMs: reportsTimeoutMs }, reportStorage),
    ),
    reportOf('slow brokers', reports.describeVitals()),
  ])
  const feature = findFeatureLevel(features ?? [])
  const configs = await replicationConfigsOf(
    controller,
    topics.map(({ name }) => name),
  )
  const unconfirmed = await findUnconfirmedLeaders(
    connections,
    flags.check === true ? partitionsOf(topics) : [],
  )
  const status = toStatus({
    unconfirmed,
    cluster,
    topics,
    quorum,
    reassignments: reassignments ?? [],
    feature,
    configs,
    balancer,
    storage: storage?.brokers ?? [],
    vitals: vitals ?? [],
  })
  if (configs.size < topics.length)
    unreported.push(`the configs of ${count(topics.length - configs.size, 'topic')}`)
  if (storage !== null && status.damageUnknownOn.length > 0)
    unreported.push(`the storage of ${brokerNames(status.damageUnknownOn)}`)
  // What the command could not see may be unhealthy.
  const problems = [...problemsOf(status), ...unreported.sort().map((what) => `no report of ${what}`)]
  const tiered = topics.filter(({ name }) => configs.get(name)?.isTiered)
  const failingUploads = await findFailingUploads(controller, partitionsOf(tiered))
  const full = status.brokers.filter(({ isOutOfSpace }) => isOutOfSpace).map(({ nodeId }) => nodeId)
  const fullBrokers = await findFullBrokers(options, full, flags)
  const copies = (await connections.bestEffort(describeCopies)) ?? []
  const stalledHolds = storage?.stalledHolds ?? []
  if (flags.json === true)
    await printJson({
      ...status,
      failingUploads,
      fullBrokers,
      copies,
      stalledHolds,
      isHealthy: problems.length === 0,
    })
  else {
    await printStatus(status)
    await printFailingUploads(failingUploads)
    await printFullBrokers(fullBrokers)
    await printStalledHolds(stalledHolds)
    const lines = copyLines(copies)
    if (lines.length > 0) await print(['', ...lines])
  }
  if (flags.check === true && problems.length > 0)
    throw new CommandError(`the cluster is not healthy: ${problems.join(', ')}`)
}

/** The wait if no controller is known: longer than an election, but short, so that a lost majority is reported quickly. */
const electionMs = 1_500
/** Longer than a broker waits for the reports of the others. */
const reportsTimeoutMs = 5_000

interface Observed {
  readonly cluster: ClusterDescription
  readonly topics: readonly TopicMetadata[]
  /** The names of the partitions whose supposed leader has not confirmed that it leads. */
  readonly unconfirmed: ReadonlySet<string>
  readonly quorum: QuorumDescription | null
  readonly reassignments: readonly OngoingReassignment[]
  /** undefined for Apache Kafka. */
  readonly feature: FeatureDescription | undefined
  readonly configs: ReadonlyMap<string, ReplicationConfigs>
  /** null for Apache Kafka. */
  readonly balancer: BalancerDescription | null
  readonly storage: readonly BrokerStorage[]
  readonly vitals: readonly BrokerVitals[]
}

type Status = ReturnType<typeof toStatus>

function toStatus({
  cluster,
  topics,
  unconfirmed,
  quorum,
  reassignments,
  feature,
  configs,
  balancer,
  storage,
  vitals,
}: Observed) {
  const partitions = partitionsOf(topics).map(({ topic, partition, leader, replicas, inSync }) => ({
    topic,
    partition,
    leader: unconfirmed.has(partitionName({ topic, partition })) ? null : nullIfUnknown(leader),
    replicas,
    inSync,
  }))
  const controller = quorum !== null && quorum.leader >= 0 ? quorum.leader : cluster.controllerId
  const replicaIds = new Set(partitions.flatMap(({ replicas }) => replicas))
  const known = new Map(cluster.brokers.map((broker) => [broker.nodeId, broker]))
  // List the quorum's members as brokers only for lograft, because Kafka's controllers need not be brokers.
  const members = quorum === null || feature === undefined ? [] : [...quorum.voters, ...quorum.observers]
  const ids = [...new Set([...known.keys(), ...replicaIds, ...members.map(({ nodeId }) => nodeId)])].sort(
    (a, b) => a - b,
  )
  const moving = new Map(
    reassignments.map((move) => [
      `${move.topic}-${move.partition}`,
      Math.max(move.adding.length, move.removing.length),
    ]),
  )
  const full = new Set(balancer?.brokers.filter((one) => one.isOutOfSpace).map(({ nodeId }) => nodeId))
  const having = (problem: PartitionProblem) =>
    partitions.filter(({ topic, partition, leader, replicas, inSync }) => {
      const counts = {
        hasMachine: hasMachine(topic),
        hasLeader: leader !== null,
        inSync: inSync.length,
        replicas: replicas.length - (moving.get(`${topic}-${partition}`) ?? 0),
        minInSync: configs.get(topic)?.minInSync ?? 1,
        ...countSpace({ replicas, inSync }, (broker) => full.has(broker)),
      }
      return hasProblem(counts, problem)
    })
  const registered = new Map(
    balancer?.brokers.map(({ nodeId: id, hostName, isDraining, isOutOfSpace }) => [
      id,
      { id, hostName: hostName ?? '', isDraining, isOutOfSpace },
    ]),
  )
  const removing = new Map(reassignments.map((move) => [partitionName(move), move.removing]))
  const behindOn = (id: number) => partitions.filter((p) => p.replicas.includes(id) && !p.inSync.includes(id))
  const isSlow = (id: number | null) => vitals.some((one) => one.nodeId === id && one.slowCause !== null)
  const voters = quorum?.voters.map(({ nodeId }) => nodeId) ?? []
  const isWell = (id: number) => known.has(id) && !full.has(id) && !isSlow(id)
  return {
    clusterId: cluster.clusterId,
    controllerId: nullIfUnknown(controller),
    featureLevel: feature?.level ?? null,
    maxFeatureLevel: feature?.maxLevel ?? null,
    brokers: ids.map((nodeId) => ({
      nodeId,
      // Metadata responses omit brokers that are down.
      host: known.get(nodeId)?.host ?? null,
      port: known.get(nodeId)?.port ?? null,
      rack: known.get(nodeId)?.rack ?? null,
      hostName: registered.get(nodeId)?.hostName || null,
      isDraining: registered.get(nodeId)?.isDraining ?? false,
      isOutOfSpace: registered.get(nodeId)?.isOutOfSpace ?? false,
      leads: partitions.filter(({ leader }) => leader === nodeId).length,
      preferred: partitions.filter(({ replicas }) => replicas[0] === nodeId).length,
      hosts: partitions.filter(({ replicas }) => replicas.includes(nodeId)).length,
      behind: behindOn(nodeId).length,
      behindSlowLeader: isWell(nodeId) ? behindOn(nodeId).filter(({ leader }) => isSlow(leader)).length : 0,
      ...vitalsFieldsOf(vitals, nodeId),
    })),
    quorum: quorum === null ? null : toQuorumStatus(quorum),
    topics: topics.length,
    partitions: partitions.length,
    leaderless: having('leaderless'),
    underReplicated: having('underReplicated'),
    underMinInSync: having('underMinInSync'),
    withoutSpace: having('withoutSpace'),
    ...storageProblemsOf(storage, feature === undefined ? [] : [...known.keys()]),
    sharingHost: partitions.filter((one) => {
      const staying = one.replicas.filter((id) => removing.get(partitionName(one))?.includes(id) !== true)
      return sharingHost(registered, staying).length > 0
    }),
    controllersSharingHost: sharingHost(registered, voters),
    controllersWithoutVote: (balancer?.brokers ?? [])
      .filter(
        ({ nodeId, shouldVote }) => shouldVote && quorum?.observers.some((one) => one.nodeId === nodeId),
      )
      .map(({ nodeId }) => nodeId),
    growth: growthStatusOf(balancer, new Set(known.keys()), voters),
    balancer: balancer && { state: balancer.state, explanation: balancer.explanation },
    reassignments: explainReassignments(reassignments, { brokers: cluster.brokers, topics }),
    throttledTopics: throttledTopicsOf(configs),
  }
}

function problemsOf({
  controllerId,
  brokers,
  leaderless,
  underReplicated,
  underMinInSync,
  withoutSpace,
  withoutMajority,
  damage,
  sharingHost,
  controllersSharingHost,
  controllersWithoutVote,
  growth,
}: Status): string[] {
  const some = (rows: readonly unknown[], what: string) =>
    rows.length === 0 ? [] : [`${count(rows.length, 'partition')} ${what}`]
  return [
    ...(controllerId === null ? ['no controller'] : []),
    ...brokers.filter(({ host }) => host === null).map(({ nodeId }) => `broker ${nodeId} is down`),
    ...brokers
      .filter(({ isOutOfSpace }) => isOutOfSpace)
      .map(({ nodeId }) => `broker ${nodeId} is out of disk space`),
    ...slownessProblemsOf(brokers),
    ...controllersWithoutVote.map((nodeId) => `controller ${nodeId} has no vote yet`),
    ...some(leaderless, 'without a leader'),
    ...some(underReplicated, 'under-replicated'),
    ...growthProblemsOf(growth),
    ...some(underMinInSync, 'below min.insync.replicas'),
    ...some(withoutSpace, 'without a majority that has disk space'),
    ...some(withoutMajority, 'without a majority for acks=all'),
    ...(damage.length === 0
      ? []
      : [`unrepaired damage on ${brokerNames([...new Set(damage.map(({ nodeId }) => nodeId))])}`]),
    ...some(sharingHost, 'with two replicas on one host'),
    ...(controllersSharingHost.length === 0
      ? []
      : [`controllers ${controllersSharingHost.join(', ')} share a host`]),
  ]
}

function toQuorumStatus({ leader, epoch, highWatermark, voters, observers }: QuorumDescription) {
  const row =
    (role: 'voter' | 'observer') =>
    ({ nodeId, logEnd, lag, lastFetchMs, lastCaughtUpMs }: QuorumReplica) => ({
      nodeId,
      role: nodeId === leader ? 'leader' : role,
      logEnd: nullIfUnknown(logEnd),
      lag: nullIfUnknown(lag),
      lastFetchMs: nullIfUnknown(lastFetchMs),
      lastCaughtUpMs: nullIfUnknown(lastCaughtUpMs),
    })
  const replicas = [...voters.map(row('voter')), ...observers.map(row('observer'))]
  return { leader: nullIfUnknown(leader), epoch, highWatermark, replicas }
}

async function printStatus(status: Status): Promise<void> {
  const { leaderless, underReplicated, underMinInSync, withoutSpace } = status
  const verdict =
    leaderless.length > 0
      ? `${leaderless.length} WITHOUT A LEADER`
      : underReplicated.length > 0
        ? `all have a leader, ${underReplicated.length} under-replicated`
        : 'all have a leader, all replicas are in sync'
  const below = underMinInSync.length === 0 ? '' : `, ${underMinInSync.length} BELOW min.insync.replicas`
  const readOnly =
    withoutSpace.length === 0 ? '' : `, ${withoutSpace.length} READ-ONLY FOR LACK OF DISK SPACE`
  if (status.controllerId === null) {
    await print(
      'NO CONTROLLER: the majority of the controllers cannot be reached. Topics, groups and brokers cannot be ' +
        'changed until enough of them are running again.',
    )
  }
  await print([
    `cluster ${status.clusterId ?? '?'}  controller ${status.controllerId ?? 'unknown'}${describeLevel(status)}`,
    `${count(status.topics, 'topic')}, ${count(status.partitions, 'partition')}: ${verdict}${below}${readOnly}`,
    '',
  ])
  await printTable(
    ['BROKER', 'ADDRESS', 'RACK', 'LEADS', 'PREFERRED', 'HOSTS', 'BEHIND'],
    status.brokers.map((row) => [
      row.nodeId,
      row.host === null || row.port === null ? 'down' : formatAddress({ host: row.host, port: row.port }),
      row.rack ?? '-',
      row.leads,
      row.preferred,
      row.hosts,
      row.behind,
    ]),
  )
  await printSlowBrokers(status.brokers)
  if (status.quorum !== null) await printQuorum(status.quorum)
  await printHosts(status)
  const growth = growthLines(status.growth, rowsMax)
  if (growth.length > 0) await print(['', ...growth])
  await printStorageProblems(status, rowsMax)
  await printPartitions('without a leader', leaderless)
  await printPartitions(
    'that reject records until a majority of their replicas is in sync and has disk space',
    withoutSpace,
  )
  await printPartitions('that are under-replicated', underReplicated)
  await printPartitions('below min.insync.replicas', status.underMinInSync)
  await printPartitions(
    'with two replicas on one host (`lograft cluster rebalance` separates them)',
    status.sharingHost,
  )
  if (status.reassignments.length > 0) await printReassignments(status.reassignments)
  await printThrottledTopics(status.throttledTopics, status.withoutMajority)
}

/** Prints nothing for a cluster without hosts, full disks, drains and balancer. */
async function printHosts({ brokers, controllersSharingHost, balancer }: Status): Promise<void> {
  const idsOf = (some: Status['brokers']): string => brokerNames(some.map(({ nodeId }) => nodeId))
  const hosts = Map.groupBy(brokers, ({ hostName }) => hostName)
  const draining = brokers.filter(({ isDraining }) => isDraining)
  const full = brokers.filter(({ isOutOfSpace }) => isOutOfSpace)
  const isBalancing = balancer !== null && !['off', 'unknown'].includes(balancer.state)
  const lines = [
    ...[...hosts].flatMap(([name, some]) => (name === null ? [] : [`host ${name}: ${idsOf(some)}`])),
    ...(controllersSharingHost.length === 0
      ? []
      : [`CONTROLLERS ${controllersSharingHost.join(', ')} SHARE A HOST, and fail together`]),
    ...(full.length === 0 ? [] : [`OUT OF DISK SPACE: ${idsOf(full)}`]),
    ...(draining.length === 0 ? [] : [`draining: ${idsOf(draining)}`]),
    ...(isBalancing ? [`balancer ${balancer.state}: ${balancer.explanation}`] : []),
  ]
  if (lines.length > 0) await print(['', ...lines])
}

function describeLevel({ featureLevel, maxFeatureLevel }: Status): string {
  if (featureLevel === null) return ''
  const pending =
    featureLevel === maxFeatureLevel ? '' : ` (\`lograft cluster upgrade\` finalizes ${maxFeatureLevel})`
  return `  feature level ${featureLevel}${pending}`
}

async function printQuorum({ epoch, highWatermark, replicas }: NonNullable<Status['quorum']>): Promise<void> {
  await print(['', `controller quorum: epoch ${epoch}, high watermark ${highWatermark}`])
  await printTable(
    ['NODE', 'ROLE', 'END', 'LAG'],
    replicas.map(({ nodeId, role, logEnd, lag }) => [nodeId, role, logEnd ?? '?', lag ?? '?']),
  )
}

/** The limit on partitions in each list. Longer lists would scroll the rest off the screen. */
const rowsMax = 20

async function printPartitions(what: string, rows: Status['leaderless']): Promise<void> {
  if (rows.length === 0) return
  await print(['', `partitions ${what}`])
  await printTable(
    ['TOPIC', 'PARTITION', 'LEADER', 'REPLICAS', 'IN SYNC'],
    rows
      .slice(0, rowsMax)
      .map((row) => [
        row.topic,
        row.partition,
        row.leader ?? 'none',
        row.replicas.join(','),
        row.inSync.join(',') || 'none',
      ]),
  )
  if (rows.length > rowsMax) await print(`and ${rows.length - rowsMax} more; --json lists all`)
}
