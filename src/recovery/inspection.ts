/** What a surviving broker holds. The recovery is planned from these alone, so they can be sent between machines. */
import { type Static, Type } from '@sinclair/typebox'
import { Value } from '@sinclair/typebox/value'
import { clusterLogName } from '../broker/controller/cluster-log.ts'
import { DataFolderRefused } from '../broker/storage/identity.ts'
import type { Log } from '../log/log.ts'
import type { ClusterState } from '../machines/cluster/state.ts'
import { isBelowTarget } from '../raft/ready.ts'
import { membershipsIn } from '../replica/log-summary.ts'
import { type StoppedBroker, unlessDamaged } from './stopped-broker.ts'

const count = Type.Integer({ minimum: 0 })
const ids = Type.Array(count)
const orNull = <T extends Parameters<typeof Type.Array>[0]>(type: T) => Type.Union([type, Type.Null()])

const replicaSchema = Type.Object({
  lastEpoch: count,
  endPosition: count,
  endOffset: count,
  /** From the newest mark of voters; null while the first voters are in force. */
  membership: orNull(Type.Object({ voters: ids, outgoing: ids, disks: Type.Array(Type.String()) })),
  /** It replaces a lost replica, so it is none of the first voters. */
  isReplacement: Type.Boolean(),
  /** It has not finished copying the log, so its membership may mean an earlier replica. */
  isPartial: Type.Boolean(),
})

const metadataSchema = Type.Object({
  brokers: Type.Array(Type.Object({ id: count, host: orNull(Type.String()), port: count })),
  topics: Type.Array(
    Type.Object({
      id: Type.String({ pattern: '^[0-9a-f-]{36}$' }),
      name: Type.String(),
      partitions: Type.Array(Type.Object({ replicas: ids, firstVoters: ids, adding: ids })),
    }),
  ),
})

const inspectionSchema = Type.Object({
  version: Type.Literal(1),
  nodeId: count,
  clusterId: Type.String(),
  diskId: Type.String({ pattern: '^[0-9a-f-]{36}$' }),
  diskEpoch: count,
  recoveries: count,
  /** null when the cluster's own log is damaged here. */
  metadata: orNull(metadataSchema),
  /** By folder name; null for a damaged or lost replica. One that is absent has never stored anything. */
  replicas: Type.Record(Type.String(), orNull(replicaSchema)),
})

export type Inspection = Static<typeof inspectionSchema>
export type InspectedReplica = Static<typeof replicaSchema>
export type InspectedMetadata = Static<typeof metadataSchema>

/** @throws Faulted */
export async function inspect(broker: StoppedBroker): Promise<Inspection> {
  const { folder } = broker
  const { nodeId, clusterId, diskId, diskEpoch, recoveries } = folder.identity
  const state = folder.hasFiles(clusterLogName) ? await unlessDamaged(broker.clusterState()) : null
  const replicas: Inspection['replicas'] = {}
  for (const name of folder.replicaNames()) {
    replicas[name] = await unlessDamaged(broker.withLog(name, (log) => describe(broker, name, log)))
  }
  const metadata = state === null || state.clusterId === '' ? null : metadataOf(state)
  return { version: 1, nodeId, clusterId, diskId, diskEpoch, recoveries, metadata, replicas }
}

/** @param source names the file in an error @throws DataFolderRefused */
export function checkInspection(value: unknown, source: string): Inspection {
  if (Value.Check(inspectionSchema, value)) return value
  const { path = '', message = '' } = Value.Errors(inspectionSchema, value).First() ?? {}
  throw new DataFolderRefused(
    `${source} was not written by \`lograft cluster recover --export\` of this release: at '${path || '/'}', ${message.toLowerCase()}`,
  )
}

function describe(broker: StoppedBroker, name: string, log: Log): InspectedReplica {
  const { inventory, lostReplicas } = broker.folder
  const { lastEpoch, endPosition } = log
  const newest = membershipsIn(log.marksBetween(0, log.endPosition)).at(-1)
  const membership =
    newest === undefined
      ? null
      : { voters: [...newest.voters], outgoing: [...newest.outgoing], disks: [...newest.disks] }
  const isReplacement = inventory.isRejoining(name) || lostReplicas.of(name) === 'new'
  const isPartial =
    (inventory.hasLostLog(name) && endPosition === 0) ||
    isBelowTarget({ lastEpoch, end: endPosition }, broker.ballotOf(log.folder)?.copyTarget)
  return { lastEpoch, endPosition, endOffset: log.end, membership, isReplacement, isPartial }
}

function metadataOf({ brokers, topics }: ClusterState): InspectedMetadata {
  return {
    brokers: [...brokers.values()].map(({ id, peerHost, peerPort }) => ({
      id,
      host: peerHost,
      port: peerPort,
    })),
    topics: [...topics.all()].map(({ id, name, placements, origins, reassignments }) => ({
      id,
      name,
      partitions: placements.map((replicas, index) => ({
        replicas: [...replicas],
        firstVoters: [...(origins.get(index)?.voters ?? replicas)],
        adding: replicas.filter((id) => reassignments.get(index)?.from.includes(id) === false),
      })),
    })),
  }
}
