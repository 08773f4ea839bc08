/** Encodes the whole cluster state at an offset. */

import { decodeAcl, encodeAcl } from '../../protocol/acl-codes.ts'
import { array, bool, int16, int32, int64, layout, string, struct, uuid } from '../../protocol/notation.ts'
import { decodeImage, encodeImage } from '../image-codec.ts'
import { AclIndex } from '../security/acl-index.ts'
import { entityQuotasShape } from '../security/alter-quotas.ts'
import { scramImageOf, scramImageShape, scramStateOf } from '../security/scram-credentials.ts'
import { aclsShape } from './acl-layouts.ts'
import {
  configShape,
  configsOf,
  factorSourceOf,
  pairsOf,
  placementsOf,
  reasonOf,
  registrationShape,
  replicasOf,
  topicShape,
} from './changes.ts'
import { copiesChangeShape } from './copies.ts'
import { isEnabled } from './features.ts'
import { type ClusterState, emptyClusterState } from './state.ts'

/** Version 2 is written at feature level 3, and version 3 from level 4 on. */
const imageLayout = layout(
  {
    clusterId: string,
    brokers: array(registrationShape),
    topics: array(
      struct({
        ...topicShape,
        reassignments: array(
          struct({
            index: int32,
            id: int64,
            from: array(int32),
            to: array(int32),
            isRepair: bool.since(3),
            reason: string.tag(0),
          }),
        ),
        histories: array(
          struct({
            index: int32,
            founders: array(int32),
            kept: array(int32),
            revision: int32.since(3),
            members: array(int64).since(3).ignorable,
            givenUp: array(int64).tag(0),
          }),
        ),
        hasPromptDefault: bool.tag(0),
        epochFloor: int32.tag(1),
        isAutoCreated: bool.tag(2),
        factorSource: string.tag(3),
      }),
    ),
    brokerConfigs: array(struct({ broker: string, configs: configShape })),
    nextProducerId: int64,
    nextReassignmentId: int64,
    retired: array(int32),
    finalizedLevel: int16.since(1),
    scram: struct(scramImageShape).since(2).ignorable,
    quotas: array(entityQuotasShape).since(2),
    acls: aclsShape.since(2),
    groupConfigs: array({ groupId: string, configs: configShape }).since(2),
    deletedTopics: array(uuid).since(3).ignorable,
    formerlyTiered: array(uuid).tag(0),
    epochFloors: array({ name: string, epoch: int32 }).tag(2),
    // Stored images may have the tag 1.
    copyStates: copiesChangeShape.states.tag(10),
    migrations: copiesChangeShape.migrations.tag(11),
  },
  { versions: [0, 3], flexible: 0, name: 'cluster image' },
)

function versionOf(state: Readonly<ClusterState>): number {
  if (isEnabled(state, 'incarnations')) return 3
  return state.finalizedLevel === 0 ? 0 : 2
}

export const clusterImage = {
  encode(state: Readonly<ClusterState>): Buffer {
    const { states: copyStates, migrations } = state.copies.toChange()
    return encodeImage(
      imageLayout,
      {
        clusterId: state.clusterId,
        acls: state.acls.all().map(encodeAcl),
        brokers: [...state.brokers.values()],
        topics: [...state.topics.all()].map((topic) => ({
          ...topic,
          placements: replicasOf(topic.placements),
          configs: pairsOf(topic.configs),
          reassignments: [...topic.reassignments].map(([index, one]) => ({ index, ...one })),
          histories: [...topic.histories].map(([index, history]) => ({ index, ...history })),
        })),
        brokerConfigs: [...state.brokerConfigs].map(([broker, configs]) => ({
          broker,
          configs: pairsOf(configs),
        })),
        groupConfigs: [...state.groupConfigs].map(([groupId, configs]) => ({
          groupId,
          configs: pairsOf(configs),
        })),
        scram: scramImageOf(state.scram),
        nextProducerId: state.nextProducerId,
        nextReassignmentId: state.nextReassignmentId,
        retired: [...state.retired],
        deletedTopics: [...state.deletedTopics],
        epochFloors: [...state.epochFloors].map(([name, epoch]) => ({ name, epoch })),
        formerlyTiered: [...state.formerlyTiered],
        finalizedLevel: state.finalizedLevel,
        quotas: state.quotas.all(),
        copyStates,
        migrations,
      },
      versionOf(state),
    )
  },

  /** @throws Faulted when a newer release wrote it */
  decode(image: Buffer): ClusterState {
    const fields = decodeImage(imageLayout, 'cluster', image)
    const state = emptyClusterState()
    state.acls = new AclIndex(fields.acls.map(decodeAcl))
    state.clusterId = fields.clusterId
    state.finalizedLevel = fields.finalizedLevel
    for (const broker of fields.brokers) state.brokers.set(broker.id, broker)
    for (const {
      name,
      id,
      placements,
      configs,
      reassignments,
      histories,
      hasPromptDefault,
      epochFloor,
      isAutoCreated,
      factorSource,
    } of fields.topics) {
      state.topics.add({
        name,
        id,
        placements: placementsOf(placements),
        configs: configsOf(configs),
        hasPromptDefault,
        epochFloor,
        ...(isAutoCreated && { isAutoCreated }),
        ...factorSourceOf(factorSource),
        reassignments: new Map(
          reassignments.map(({ index, reason, ...one }) => [index, { ...one, ...reasonOf(reason) }]),
        ),
        histories: new Map(
          histories.map(({ index, members, givenUp, ...history }) => [
            index,
            {
              ...history,
              // Before version 3 every member has incarnation 0, and is therefore the id of its broker.
              members: members.length > 0 ? members : (placements[index]?.replicas ?? []),
              ...(givenUp.length > 0 && { givenUp }),
            },
          ]),
        ),
      })
    }
    for (const { broker, configs } of fields.brokerConfigs)
      state.brokerConfigs.set(broker, configsOf(configs))
    for (const { groupId, configs } of fields.groupConfigs)
      state.groupConfigs.set(groupId, configsOf(configs))
    state.scram = scramStateOf(fields.scram)
    state.quotas.replaceAll(fields.quotas)
    state.nextProducerId = fields.nextProducerId
    state.nextReassignmentId = fields.nextReassignmentId
    for (const id of fields.retired) state.retired.add(id)
    for (const id of fields.deletedTopics) state.deletedTopics.add(id)
    for (const { name, epoch } of fields.epochFloors) state.epochFloors.set(name, epoch)
    for (const id of fields.formerlyTiered) state.formerlyTiered.add(id)
    state.copies.apply({ states: fields.copyStates, migrations: fields.migrations })
    return state
  },
}
