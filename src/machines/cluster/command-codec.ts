/**
 * Encodes commands and replies of the controller: a broker forwards the commands of its clients
 * to the leading controller.
 */

import type { Reader } from '../../base/bytes.ts'
import { migrationReportShape } from '../../protocol/apis/report-migration.ts'
import { array, bool, int16, int32, int64, layout, string, uuid } from '../../protocol/notation.ts'
import { changeCodec, toBytes } from '../change-codec.ts'
import { alterQuotasShape } from '../security/alter-quotas.ts'
import { aclFiltersCodec, aclMatchesLayout, aclsCodec } from './acl-layouts.ts'
import {
  brokerShape,
  configShape,
  configsOf,
  pairsOf,
  placementShape,
  placementsOf,
  replicasOf,
} from './changes.ts'
import type { ClusterCommand, ClusterReplies } from './commands.ts'
import type { ReplicaAssignment } from './placement.ts'
import { scramDeletionLayout, setScramCredentialsLayout } from './scram-layouts.ts'

const v0 = { versions: [0, 0], flexible: 0 } as const
type Fields<T extends ClusterCommand['type']> = Omit<Extract<ClusterCommand, { type: T }>, 'type'>
type Pairs = { name: string; value: string }[]
type Replicas = { replicas: number[] }[]

const same = <T>(fields: T): T => fields
const setToWire = <T extends { readonly set: ReadonlyMap<string, string> }>(command: T) => ({
  ...command,
  set: pairsOf(command.set),
})
const setFromWire = <T>(fields: Omit<T, 'set'> & { set: Pairs }) => ({
  ...fields,
  set: configsOf(fields.set),
})
const assignmentToWire = (assignment: ReplicaAssignment | null) =>
  assignment === null ? null : replicasOf(assignment)
const assignmentFromWire = (wired: Replicas | null) => (wired === null ? null : placementsOf(wired))

const configChange = {
  set: configShape,
  remove: array(string),
  replace: bool,
  validateOnly: bool,
} as const

/** Names the configs that must be set only if they have no value yet. */
const ifAbsent = array(string).tag(0)
const isGuarded = bool.tag(1)

/** Kinds 9 and 10 belong to earlier releases, and are never used again. */
const commands = changeCodec<ForwardedCommand>({
  registerBroker: {
    kind: 1,
    layout: layout(
      { ...brokerShape, freshClusterId: string, isRevocable: bool.tag(12), requiresNoAcls: bool.tag(13) },
      v0,
    ),
    toWire: same,
    fromWire: same,
  },
  createTopic: {
    kind: 2,
    layout: layout(
      {
        name: string,
        freshId: uuid,
        partitions: int32,
        replicationFactor: int32,
        assignment: placementShape.nullable,
        configs: configShape,
        validateOnly: bool,
        partitionsMax: int32,
        unreachable: array(int32),
        isAutoCreated: bool.tag(0),
        isDefaultFactor: bool.tag(1),
      },
      v0,
    ),
    toWire: (command) => ({
      ...command,
      partitions: command.partitions ?? -1,
      replicationFactor: command.replicationFactor ?? -1,
      assignment: assignmentToWire(command.assignment),
      configs: pairsOf(command.configs),
    }),
    fromWire: (
      fields: Omit<Fields<'createTopic'>, 'assignment' | 'configs'> & {
        assignment: Replicas | null
        configs: Pairs
        partitions: number
        replicationFactor: number
      },
    ) => ({
      ...fields,
      partitions: fields.partitions === -1 ? null : fields.partitions,
      replicationFactor: fields.replicationFactor === -1 ? null : fields.replicationFactor,
      assignment: assignmentFromWire(fields.assignment),
      configs: configsOf(fields.configs),
    }),
  },
  deleteTopic: {
    kind: 3,
    layout: layout({ id: uuid, epochFloor: int32.tag(0) }, v0),
    toWire: same,
    fromWire: same,
  },
  forgetTieredTopic: { kind: 30, layout: layout({ id: uuid }, v0), toWire: same, fromWire: same },
  discardTieredTopic: { kind: 31, layout: layout({ id: uuid }, v0), toWire: same, fromWire: same },
  createPartitions: {
    kind: 4,
    layout: layout(
      {
        topic: string,
        count: int32,
        assignment: placementShape.nullable,
        validateOnly: bool,
        partitionsMax: int32,
        unreachable: array(int32),
      },
      v0,
    ),
    toWire: (command) => ({
      ...command,
      assignment: assignmentToWire(command.assignment),
    }),
    fromWire: (fields: Omit<Fields<'createPartitions'>, 'assignment'> & { assignment: Replicas | null }) => ({
      ...fields,
      assignment: assignmentFromWire(fields.assignment),
    }),
  },
  alterTopicConfigs: {
    kind: 5,
    layout: layout({ topic: string, ...configChange, ifAbsent, isGuarded }, v0),
    toWire: setToWire,
    fromWire: setFromWire<Fields<'alterTopicConfigs'>>,
  },
  alterBrokerConfigs: {
    kind: 6,
    layout: layout({ broker: string, ...configChange, isGuarded }, v0),
    toWire: setToWire,
    fromWire: setFromWire<Fields<'alterBrokerConfigs'>>,
  },
  alterGroupConfigs: {
    kind: 20,
    layout: layout({ groupId: string, ...configChange, groupsMax: int32, ifAbsent, isGuarded }, v0),
    toWire: setToWire,
    fromWire: setFromWire<Fields<'alterGroupConfigs'>>,
  },
  allocateProducerIds: { kind: 7, layout: layout({ count: int32 }, v0), toWire: same, fromWire: same },
  reassignPartition: {
    kind: 8,
    layout: layout(
      { topicId: uuid, index: int32, replicas: array(int32).nullable, keepsFactor: bool.tag(0) },
      v0,
    ),
    toWire: same,
    fromWire: same,
  },
  replaceMembers: {
    kind: 22,
    layout: layout({ topicId: uuid, index: int32, members: array(int64) }, v0),
    toWire: same,
    fromWire: same,
  },
  finishPlacement: {
    kind: 23,
    layout: layout({ topicId: uuid, index: int32, revision: int32 }, v0),
    toWire: same,
    fromWire: same,
  },
  drainBroker: {
    kind: 40,
    layout: layout({ id: int32, isDraining: bool }, v0),
    toWire: same,
    fromWire: same,
  },
  degradeBroker: {
    kind: 41,
    layout: layout({ id: int32, degradedBy: string, absent: array(int32) }, v0),
    toWire: same,
    fromWire: same,
  },
  replaceDisk: {
    kind: 21,
    layout: layout({ id: int32, freshDiskId: uuid }, v0),
    toWire: same,
    fromWire: same,
  },
  finalizeLevel: {
    kind: 11,
    layout: layout({ level: int16, validateOnly: bool, absent: array(int32).tag(0) }, v0),
    toWire: same,
    fromWire: same,
  },
  setScramCredentials: { kind: 12, ...setScramCredentialsLayout },
  deleteScramCredential: { kind: 13, ...scramDeletionLayout },
  alterQuotas: { kind: 16, layout: layout(alterQuotasShape, v0), toWire: same, fromWire: same },
  reportMigration: {
    kind: 50,
    layout: layout({ ...migrationReportShape, isComplete: bool, asOfMs: int64 }, v0),
    toWire: same,
    fromWire: same,
  },
  promoteTopics: {
    kind: 51,
    layout: layout({ topics: array(string), isEverything: bool, isUndo: bool }, v0),
    toWire: same,
    fromWire: same,
  },
  markWritten: { kind: 52, layout: layout({ topic: string }, v0), toWire: same, fromWire: same },
  createAcls: { kind: 14, ...aclsCodec },
  deleteAcls: { kind: 15, ...aclFiltersCodec },
})

export type ForwardedCommand = Exclude<
  ClusterCommand,
  { type: 'idle' | 'moveReplicas' | 'setControllers' | 'retireBroker' | 'exchangeDisk' | 'completeRollback' }
>

const keyBytes = 4

export function encodeCommand(command: ForwardedCommand): Buffer {
  const { key, value } = commands.encode(command)
  return Buffer.concat([key, value])
}

/** @throws UpgradeRequired for a command that this release does not know */
export function decodeCommand(bytes: Buffer): ForwardedCommand {
  return commands.decode(bytes.subarray(0, keyBytes), bytes.subarray(keyBytes))
}

const nothing = layout({}, v0)
const replies = {
  registerBroker: layout({ clusterId: string }, v0),
  createTopic: layout({ name: string, id: uuid, partitions: int32, replicationFactor: int32 }, v0),
  createAcls: nothing,
  deleteAcls: aclMatchesLayout,
  deleteTopic: layout({ name: string }, v0),
  discardTieredTopic: nothing,
  forgetTieredTopic: nothing,
  createPartitions: layout({ count: int32 }, v0),
  alterTopicConfigs: nothing,
  alterBrokerConfigs: nothing,
  alterGroupConfigs: nothing,
  setScramCredentials: layout({ isApplied: bool }, v0),
  deleteScramCredential: nothing,
  alterQuotas: nothing,
  allocateProducerIds: layout({ first: int64, count: int32 }, v0),
  reassignPartition: nothing,
  replaceMembers: nothing,
  finishPlacement: nothing,
  replaceDisk: layout(
    {
      diskEpoch: int32,
      incarnation: int32,
      lostReplicas: array({ topicId: uuid, index: int32, incarnation: int32 }),
    },
    v0,
  ),
  drainBroker: nothing,
  degradeBroker: nothing,
  finalizeLevel: nothing,
  reportMigration: nothing,
  promoteTopics: nothing,
  markWritten: nothing,
} as const

export function encodeReply<T extends ForwardedCommand['type']>(type: T, reply: ClusterReplies[T]): Buffer {
  return toBytes(replies[type], reply ?? {})
}

/** @throws Malformed */
export function decodeReply<T extends ForwardedCommand['type']>(type: T, reader: Reader): ClusterReplies[T] {
  const layoutOf = replies[type]
  const fields = layoutOf.decode(reader, 0)
  reader.expectEnd(type)
  return (layoutOf === nothing ? null : fields) as unknown as ClusterReplies[T]
}
