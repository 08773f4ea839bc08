/** The heap that ACLs, users, quotas and configs take. Topics are bounded by the limit on partitions. */

import { heapBytesOf, textBytes } from '../../base/heap-bytes.ts'
import { sumOf } from '../../base/sum.ts'
import type { Acl } from '../../protocol/acl.ts'
import type { Footprint, Growth } from '../footprint.ts'
import type { ClusterChange } from './changes.ts'
import type { ClusterCommand } from './commands.ts'
import type { MigrationRecord } from './copies.ts'
import type { ClusterState } from './state.ts'

/** The heap bytes of one ACL's entries in the indexes by resource and by principal. */
const aclIndexBytes = 600
/** This much may always be added to the configs of a topic, so that an operator can still shorten its retention. */
const ordinaryConfigBytes = 512

export const clusterFootprint: Footprint<ClusterState, ClusterCommand, ClusterChange> = {
  measure(state, kind) {
    if (kind === 'ACLs') return aclBytes(state.acls.all())
    if (kind === 'users') return heapBytesOf(state.scram)
    if (kind === 'quotas') return 2 * heapBytesOf(state.quotas.all())
    let bytes = heapBytesOf(state.groupConfigs) + heapBytesOf(state.brokerConfigs)
    for (const migration of state.copies.migrations.values()) bytes += migrationBytes(migration)
    for (const { configs } of state.topics.all()) bytes += configBytes(configs)
    return bytes
  },
  growth(state, _command, changes) {
    const growths = changes.flatMap((change) => growthBy(state, change) ?? [])
    const [first] = growths
    // Use the kind of the first growth: all changes of one command are of the same kind.
    return first === undefined
      ? null
      : { ...first, bytes: growths.reduce((sum, { bytes }) => sum + bytes, 0) }
  },
}

function growthBy(state: Readonly<ClusterState>, change: ClusterChange): Growth | null {
  switch (change.type) {
    case 'aclsCreated':
      return { kind: 'ACLs', bytes: aclBytes(change.acls) }
    case 'scramCredentialSet': {
      const { mechanism, user } = change.credential
      return state.scram.credentials[mechanism].has(user)
        ? null
        : { kind: 'users', bytes: heapBytesOf(change) }
    }
    case 'quotasChanged': {
      const isNew = change.values.length > 0 && state.quotas.valuesOf(change.entity).length === 0
      return isNew ? { kind: 'quotas', bytes: 2 * heapBytesOf(change) } : null
    }
    case 'topicCreated':
      return configGrowth(configBytes(change.configs))
    case 'topicConfigsChanged':
      return configGrowth(configBytes(change.configs) - configBytes(state.topics.byId(change.id)?.configs))
    case 'brokerConfigsChanged':
      return configGrowth(configBytes(change.configs) - configBytes(state.brokerConfigs.get(change.broker)))
    case 'groupConfigsChanged': {
      const known = state.groupConfigs.get(change.groupId)
      if (known !== undefined) return configGrowth(configBytes(change.configs) - configBytes(known))
      return { kind: 'configs', bytes: configBytes(change.configs) + textBytes(change.groupId) }
    }
    case 'copiesChanged': {
      // A promotion adds neither migrations nor topics to them, so no limit refuses it.
      const grown = change.migrations.filter(
        ({ id, topics }) => topics.length > 0 || !state.copies.migrations.has(id),
      )
      return grown.length === 0 ? null : { kind: 'configs', bytes: sumOf(grown, migrationBytes) }
    }
    default:
      return null
  }
}

/** Counts a migration twice, to cover the states of its topics. */
const migrationBytes = (migration: MigrationRecord): number => 2 * heapBytesOf(migration)

function aclBytes(acls: readonly Acl[]): number {
  return acls.reduce(
    (sum, { resourceName, principal, host }) =>
      sum + aclIndexBytes + heapBytesOf([resourceName, principal, host]),
    0,
  )
}

function configBytes(configs: ReadonlyMap<string, string> | undefined): number {
  return configs === undefined || configs.size === 0 ? 0 : heapBytesOf(configs)
}

function configGrowth(bytes: number): Growth {
  return { kind: 'configs', bytes, isRequired: bytes <= ordinaryConfigBytes }
}
