/** An inspection lists what a surviving broker holds. It is all that a recovery plan needs, and is sent as a file. */
import { type Static, Type } from 'typebox'
import { Value } from 'typebox/value'
import { Faulted } from '../../base/errors.ts'
import { clusterLogName } from '../../broker/partitions/internal-topics.ts'
import { parseDirectory } from '../../broker/partitions/partition-table.ts'
import { DataFolderRefused } from '../../broker/storage/identity.ts'
import { isUnfinishedCopy } from '../../broker/upgrade/earlier-copies.ts'
import type { Log } from '../../log/log.ts'
import { type ClusterState, historyOf } from '../../machines/cluster/state.ts'
import { membershipsIn } from '../../replica/log-summary.ts'
import { type StoppedBroker, unlessDamaged } from './stopped-broker.ts'

const count = Type.Integer({ minimum: 0 })
const ids = Type.Array(count)
const orNull = <T extends Parameters<typeof Type.Array>[0]>(type: T) => Type.Union([type, Type.Null()])

const replicaSchema = Type.Object({
  lastEpoch: count,
  endPosition: count,
  endOffset: count,
  /** The latest Raft configuration in the log; null if the log has none, so that the initial voters still apply. */
  membership: orNull(Type.Object({ voters: ids, outgoing: ids, revision: count })),
  /**
   * Whether this replica was still making its first copy of the log. Such a replica may share its Raft member id with
   * an earlier replica on the same broker, so the recovery must not count it as that voter.
   */
  isPartial: Type.Boolean(),
  /** Set if a doubtful tail was truncated, so that it may lack records that it has acknowledged. */
  isInDoubt: Type.Optional(Type.Literal(true)),
  /** Set if opening the log has found damaged batches. */
  hasHoles: Type.Optional(Type.Literal(true)),
  /** The offset of the first of them. An export of release 0.9 lacks it. */
  intactEnd: Type.Optional(count),
  /** The offsets of all of them. An export of release 0.9 lacks it. */
  holes: Type.Optional(Type.Array(Type.Object({ offset: count, endOffset: count }))),
})

const metadataSchema = Type.Object({
  brokers: Type.Array(
    Type.Object({ id: count, incarnation: count, host: orNull(Type.String()), port: count }),
  ),
  topics: Type.Array(
    Type.Object({
      id: Type.String({ pattern: '^[0-9a-f-]{36}$' }),
      name: Type.String(),
      isTiered: Type.Optional(Type.Literal(true)),
      partitions: Type.Array(
        Type.Object({ revision: count, members: ids, founders: ids, kept: ids, adding: ids }),
      ),
    }),
  ),
})

const inspectionSchema = Type.Object({
  version: Type.Literal(2),
  nodeId: count,
  clusterId: Type.String(),
  diskId: Type.String({ pattern: '^[0-9a-f-]{36}$' }),
  diskEpoch: count,
  /** The incarnation of this broker's replica of the metadata log. */
  incarnation: count,
  recoveries: count,
  /** null when this broker has no intact copy of the metadata log. */
  metadata: orNull(metadataSchema),
  /** The replicas by directory name; null for a damaged or lost one. An absent one has never stored anything. */
  replicas: Type.Record(Type.String(), orNull(replicaSchema)),
})

export type Inspection = Static<typeof inspectionSchema>
export type InspectedReplica = Static<typeof replicaSchema>
export type InspectedMetadata = Static<typeof metadataSchema>

/** @throws Faulted */
export async function inspect(broker: StoppedBroker): Promise<Inspection> {
  const { directory } = broker
  const { nodeId, clusterId, diskId, diskEpoch, incarnation, recoveries } = directory.identity
  const state = directory.hasFiles(clusterLogName) ? await unlessDamaged(broker.clusterState()) : null
  const replicas: Inspection['replicas'] = {}
  // The surviving metadata may still place a deleted replica, which does not vote.
  for (const name of directory.standings.released())
    replicas[name] = { lastEpoch: 0, endPosition: 0, endOffset: 0, membership: null, isPartial: true }
  const isReplicated = (name: string): boolean => {
    const { topicId = '', index = 0 } = parseDirectory(name) ?? {}
    return (state?.topics.byId(topicId)?.placements[index]?.length ?? 0) > 1
  }
  for (const name of directory.replicaNames()) {
    const allowsHoles = isReplicated(name)
    const inspectLog = async (log: Log): Promise<InspectedReplica> => {
      // Opening trusts the segments in which an earlier run has found holes. A round without peers scans them.
      if (allowsHoles && log.needsRepair) await log.repair.patch([], 0)
      return describe(broker, name, log)
    }
    replicas[name] = await unlessDamaged(broker.withLog(name, inspectLog, undefined, allowsHoles))
  }
  const metadata = state === null || state.clusterId === '' ? null : metadataOf(broker, state)
  return { version: 2, nodeId, clusterId, diskId, diskEpoch, incarnation, recoveries, metadata, replicas }
}

/** @param source names the file in an error @throws DataFolderRefused */
export function checkInspection(value: unknown, source: string): Inspection {
  if (Value.Check(inspectionSchema, value)) return value
  const { instancePath: path = '', message = '' } = Value.Errors(inspectionSchema, value)[0] ?? {}
  throw new DataFolderRefused(
    `${source} was not written by \`lograft cluster recover --export\` of this release: at '${path || '/'}', ${message}`,
  )
}

function describe(broker: StoppedBroker, name: string, log: Log): InspectedReplica {
  const { kind, isInDoubt } = broker.directory.standings.of(name)
  const { lastEpoch, endPosition } = log
  const newest = membershipsIn(log.controlEntriesBetween(0, log.endPosition)).at(-1)
  const membership =
    newest === undefined
      ? null
      : { voters: [...newest.voters], outgoing: [...newest.outgoing], revision: newest.revision }
  // An empty log may be a founder's and not an unfinished copy. The plan decides that, because it has the metadata.
  const mayBeCopy = endPosition > 0 || kind === 'earlierCopy'
  const isPartial = kind === 'standIn' || (mayBeCopy && isUnfinished(broker, log))
  const hasHoles = log.lacksProducerStates || log.damage.length > 0
  const damage = hasHoles && { hasHoles, intactEnd: log.damage[0]?.offset ?? 0, holes: [...log.damage] }
  return {
    lastEpoch,
    endPosition,
    endOffset: log.end,
    membership,
    isPartial,
    ...(isInDoubt && { isInDoubt }),
    ...damage,
  }
}

/**
 * Whether this replica was still copying the log from its leader when the broker stopped. The answer comes from Raft's
 * hard state file. If that file is damaged, returns false, so that the recovery can still use the log.
 */
function isUnfinished({ world, files }: StoppedBroker, log: Log): boolean {
  try {
    return isUnfinishedCopy(log, world.disk, files)
  } catch (error) {
    if (error instanceof Faulted && error.source === 'bytes') return false
    throw error
  }
}

function metadataOf(broker: StoppedBroker, { brokers, topics }: ClusterState): InspectedMetadata {
  return {
    brokers: [...brokers.values()].map(({ id, incarnation = 0, peerHost, peerPort }) => ({
      id,
      incarnation,
      host: peerHost,
      port: peerPort,
    })),
    topics: [...topics.all()].map((topic) => ({
      id: topic.id,
      name: topic.name,
      ...(broker.isTiered(topic) && { isTiered: true as const }),
      partitions: topic.placements.map((brokers, index) => {
        const { revision, members, founders, kept } = historyOf(topic, index)
        const adding = brokers.filter((id) => topic.reassignments.get(index)?.from.includes(id) === false)
        return { revision, members: [...members], founders: [...founders], kept: [...kept], adding }
      }),
    })),
  }
}
