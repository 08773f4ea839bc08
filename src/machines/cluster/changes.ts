/** The changes that the controller replicates, and their layouts. */

import type { Acl } from '../../protocol/acl.ts'
import { array, bool, int16, int32, int64, layout, string, uuid } from '../../protocol/notation.ts'
import { changeCodec } from '../change-codec.ts'
import { entityQuotasShape, type QuotasChanged } from '../security/alter-quotas.ts'
import type { ScramChange } from '../security/scram-credentials.ts'
import { aclsCodec } from './acl-layouts.ts'
import { type CopiesChange, copiesChangeShape } from './copies.ts'
import type { ReplicaAssignment } from './placement.ts'
import { scramCredentialSetLayout, scramDeletionLayout } from './scram-layouts.ts'
import {
  type FactorSource,
  factorSources,
  moveReasons,
  type Placement,
  type Reassignment,
  type RegisteredBroker,
} from './state.ts'

export type ClusterChange =
  | { readonly type: 'clusterFormed'; readonly clusterId: string }
  | { readonly type: 'aclsCreated'; readonly acls: readonly Acl[] }
  | { readonly type: 'aclsDeleted'; readonly acls: readonly Acl[] }
  | { readonly type: 'levelFinalized'; readonly level: number }
  | ({ readonly type: 'brokerRegistered' } & RegisteredBroker)
  | { readonly type: 'brokerRetired'; readonly id: number }
  | {
      readonly type: 'topicCreated'
      readonly name: string
      readonly id: string
      readonly placements: ReplicaAssignment
      readonly configs: ReadonlyMap<string, string>
      readonly isAutoCreated?: boolean
      readonly factorSource?: FactorSource
    }
  | { readonly type: 'topicDeleted'; readonly id: string; readonly epochFloor?: number }
  | { readonly type: 'factorChosen'; readonly id: string }
  | { readonly type: 'tieredTopicDiscarded'; readonly id: string }
  | { readonly type: 'tieredTopicForgotten'; readonly id: string }
  | { readonly type: 'partitionsAdded'; readonly id: string; readonly placements: ReplicaAssignment }
  | {
      readonly type: 'topicConfigsChanged'
      readonly id: string
      readonly configs: ReadonlyMap<string, string>
    }
  | {
      readonly type: 'brokerConfigsChanged'
      readonly broker: string
      readonly configs: ReadonlyMap<string, string>
    }
  | {
      readonly type: 'groupConfigsChanged'
      readonly groupId: string
      readonly configs: ReadonlyMap<string, string>
    }
  | ScramChange
  | QuotasChanged
  | ({ readonly type: 'copiesChanged' } & CopiesChange)
  | { readonly type: 'copiesForgotten'; readonly topics: readonly string[] }
  | { readonly type: 'producerIdsAllocated'; readonly next: number }
  | ({
      readonly type: 'partitionPlaced'
      readonly topicId: string
      readonly index: number
      /** An operator's reassignment begins or ends with this placement. The balancer then waits. */
      readonly isRequested?: boolean
      /** Set only by a cluster recovery; see `PlacementHistory`. */
      readonly givenUp?: readonly number[]
    } & Placement)
  /** This change and the next take the place of `partitionPlaced` below feature level 4. */
  | {
      readonly type: 'reassignmentStarted'
      readonly topicId: string
      readonly index: number
      readonly id: number
      readonly from: readonly number[]
      readonly to: readonly number[]
    }
  | { readonly type: 'reassignmentFinished'; readonly topicId: string; readonly index: number }

const v0 = { versions: [0, 0], flexible: 0 } as const

export const placementShape = array({ replicas: array(int32) })
export const configShape = array({ name: string, value: string })
export const replicaIdsShape = array({ topicId: uuid, index: int32, incarnation: int32 })
export const brokerShape = {
  id: int32,
  diskId: uuid,
  host: string,
  port: int32,
  rack: string.nullable,
  peerHost: string.nullable,
  peerPort: int32,
  /** Tagged fields, which releases below level 3 skip. */
  maxLevel: int16.tag(0),
  endpoints: array({ name: string, protocol: string, host: string, port: int32 }).tag(1),
  diskEpoch: int32.tag(2),
  incarnation: int32.tag(4),
  hostName: string.tag(5),
  hasObjectStore: bool.tag(6),
} as const
/** A registration: the fields that the broker reports, and those that the controller adds. */
export const registrationShape = {
  ...brokerShape,
  isReturning: bool.tag(3),
  isDraining: bool.tag(7),
  formerDisks: array({ diskId: uuid, diskEpoch: int32 }).tag(10),
  disowned: replicaIdsShape.tag(11),
  degradedBy: string.tag(12),
} as const
export const topicShape = {
  name: string,
  id: uuid,
  placements: placementShape,
  configs: configShape,
} as const

type Wired<T> = { [K in keyof T]: T[K] }
type WiredPlacement = { topicId: string; index: number } & Omit<Placement, 'reassignment'> &
  Omit<Reassignment, 'id' | 'reason'> & { reason: string; isRequested: boolean; givenUp: number[] }
type Pairs = { name: string; value: string }[]

export const pairsOf = (configs: ReadonlyMap<string, string>): Pairs =>
  [...configs].map(([name, value]) => ({ name, value }))
export const configsOf = (pairs: Pairs): Map<string, string> =>
  new Map(pairs.map(({ name, value }) => [name, value]))
export const replicasOf = (placements: ReplicaAssignment) => placements.map((replicas) => ({ replicas }))
export const placementsOf = (wired: { replicas: number[] }[]): ReplicaAssignment =>
  wired.map(({ replicas }) => replicas)

/** The field `reason` of a reassignment, which is stored as '' when it is absent. */
export function reasonOf(text: string): Pick<Reassignment, 'reason'> {
  const reason = moveReasons.find((one) => one === text)
  return reason === undefined ? {} : { reason }
}

/** The field `factorSource` of a topic, which is stored as '' when it is absent. */
export function factorSourceOf(text: string): { factorSource?: FactorSource } {
  const factorSource = factorSources.find((one) => one === text)
  return factorSource === undefined ? {} : { factorSource }
}

const same = <T>(fields: T): T => fields

export const clusterChanges = changeCodec<ClusterChange>({
  // Stored entries may have the tag 0.
  clusterFormed: { kind: 1, layout: layout({ clusterId: string }, v0), toWire: same, fromWire: same },
  brokerRegistered: { kind: 2, layout: layout(registrationShape, v0), toWire: same, fromWire: same },
  topicCreated: {
    kind: 3,
    layout: layout({ ...topicShape, isAutoCreated: bool.tag(0), factorSource: string.tag(1) }, v0),
    toWire: (change) => ({
      ...change,
      placements: replicasOf(change.placements),
      configs: pairsOf(change.configs),
    }),
    fromWire: ({
      isAutoCreated,
      factorSource,
      ...fields
    }: Wired<{
      name: string
      id: string
      placements: { replicas: number[] }[]
      configs: Pairs
      isAutoCreated: boolean
      factorSource: string
    }>) => ({
      ...fields,
      ...(isAutoCreated && { isAutoCreated }),
      ...factorSourceOf(factorSource),
      placements: placementsOf(fields.placements),
      configs: configsOf(fields.configs),
    }),
  },
  topicDeleted: {
    kind: 4,
    layout: layout({ id: uuid, epochFloor: int32.tag(0) }, v0),
    toWire: same,
    fromWire: same,
  },
  factorChosen: { kind: 60, layout: layout({ id: uuid }, v0), toWire: same, fromWire: same },
  tieredTopicForgotten: { kind: 30, layout: layout({ id: uuid }, v0), toWire: same, fromWire: same },
  tieredTopicDiscarded: { kind: 31, layout: layout({ id: uuid }, v0), toWire: same, fromWire: same },
  partitionsAdded: {
    kind: 5,
    layout: layout({ id: uuid, placements: placementShape }, v0),
    toWire: (change) => ({ id: change.id, placements: replicasOf(change.placements) }),
    fromWire: (fields: { id: string; placements: { replicas: number[] }[] }) => ({
      id: fields.id,
      placements: placementsOf(fields.placements),
    }),
  },
  topicConfigsChanged: {
    kind: 6,
    layout: layout({ id: uuid, configs: configShape }, v0),
    toWire: (change) => ({ id: change.id, configs: pairsOf(change.configs) }),
    fromWire: (fields: { id: string; configs: Pairs }) => ({
      id: fields.id,
      configs: configsOf(fields.configs),
    }),
  },
  brokerConfigsChanged: {
    kind: 7,
    layout: layout({ broker: string, configs: configShape }, v0),
    toWire: (change) => ({ broker: change.broker, configs: pairsOf(change.configs) }),
    fromWire: (fields: { broker: string; configs: Pairs }) => ({
      broker: fields.broker,
      configs: configsOf(fields.configs),
    }),
  },
  groupConfigsChanged: {
    kind: 20,
    layout: layout({ groupId: string, configs: configShape }, v0),
    toWire: ({ groupId, configs }) => ({ groupId, configs: pairsOf(configs) }),
    fromWire: ({ groupId, configs }: { groupId: string; configs: Pairs }) => ({
      groupId,
      configs: configsOf(configs),
    }),
  },
  producerIdsAllocated: { kind: 8, layout: layout({ next: int64 }, v0), toWire: same, fromWire: same },
  partitionPlaced: {
    kind: 21,
    layout: layout(
      {
        topicId: uuid,
        index: int32,
        revision: int32,
        members: array(int64),
        /** `from` and `to` are empty when there is no reassignment. */
        from: array(int32),
        to: array(int32),
        isRepair: bool,
        reason: string.tag(0),
        isRequested: bool.tag(1),
        givenUp: array(int64).tag(2),
      },
      v0,
    ),
    toWire: ({ reassignment, ...fields }) => ({
      ...fields,
      ...(reassignment ?? { from: [], to: [], isRepair: false }),
    }),
    fromWire: ({ from, to, isRepair, reason, givenUp, ...fields }: WiredPlacement) => ({
      ...fields,
      ...(givenUp.length > 0 && { givenUp }),
      reassignment: to.length === 0 ? null : { id: 0, from, to, isRepair, ...reasonOf(reason) },
    }),
  },
  reassignmentStarted: {
    kind: 9,
    layout: layout({ topicId: uuid, index: int32, id: int64, from: array(int32), to: array(int32) }, v0),
    toWire: same,
    fromWire: same,
  },
  reassignmentFinished: {
    kind: 10,
    layout: layout({ topicId: uuid, index: int32 }, v0),
    toWire: same,
    fromWire: same,
  },
  brokerRetired: { kind: 11, layout: layout({ id: int32 }, v0), toWire: same, fromWire: same },
  levelFinalized: { kind: 12, layout: layout({ level: int16 }, v0), toWire: same, fromWire: same },
  scramCredentialSet: { kind: 13, ...scramCredentialSetLayout },
  scramCredentialDeleted: { kind: 14, ...scramDeletionLayout },
  quotasChanged: { kind: 17, layout: layout(entityQuotasShape, v0), toWire: same, fromWire: same },
  copiesChanged: { kind: 50, layout: layout(copiesChangeShape, v0), toWire: same, fromWire: same },
  copiesForgotten: { kind: 51, layout: layout({ topics: array(string) }, v0), toWire: same, fromWire: same },
  aclsCreated: { kind: 15, ...aclsCodec },
  aclsDeleted: { kind: 16, ...aclsCodec },
})
