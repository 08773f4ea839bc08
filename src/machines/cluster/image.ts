/** Encodes the whole cluster state at an offset. */

import { decodeAcl, encodeAcl } from '../../protocol/acl-codes.ts'
import { array, int16, int32, int64, layout, string, struct } from '../../protocol/notation.ts'
import { decodeImage, encodeImage } from '../image-codec.ts'
import { AclIndex } from '../security/acl-index.ts'
import { entityQuotasShape } from '../security/alter-quotas.ts'
import { scramImageOf, scramImageShape, scramStateOf } from '../security/scram-credentials.ts'
import { aclsShape } from './acl-layouts.ts'
import {
  configShape,
  configsOf,
  pairsOf,
  placementsOf,
  registrationShape,
  replicasOf,
  topicShape,
} from './changes.ts'
import { type ClusterState, emptyClusterState } from './state.ts'

/** Version 2 is written from feature level 3 on. */
const imageLayout = layout(
  {
    clusterId: string,
    brokers: array(registrationShape),
    topics: array(
      struct({
        ...topicShape,
        reassignments: array(struct({ index: int32, id: int64, from: array(int32), to: array(int32) })),
        origins: array(struct({ index: int32, voters: array(int32), kept: array(int32) })),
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
  },
  { versions: [0, 2], flexible: 0, name: 'cluster image' },
)

export const clusterImage = {
  encode(state: Readonly<ClusterState>): Buffer {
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
          origins: [...topic.origins].map(([index, origin]) => ({ index, ...origin })),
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
        finalizedLevel: state.finalizedLevel,
        quotas: state.quotas.all(),
      },
      state.finalizedLevel === 0 ? 0 : 2,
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
    for (const { name, id, placements, configs, reassignments, origins } of fields.topics) {
      state.topics.add({
        name,
        id,
        placements: placementsOf(placements),
        configs: configsOf(configs),
        reassignments: new Map(reassignments.map(({ index, ...one }) => [index, one])),
        origins: new Map(origins.map(({ index, ...origin }) => [index, origin])),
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
    return state
  },
}
