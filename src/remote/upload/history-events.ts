/** What an operator is told about a history that is not the partition's own. */
import type { BrokerEvent } from '../../base/event.ts'
import { type ManifestState, uploadedEnd } from '../../log/state/manifest.ts'
import type { StoredHistory } from '../histories.ts'
import type { TieredPartition } from './tiered-partition.ts'

export function discardCommand(
  { name, id }: Pick<TieredPartition['topic'], 'name' | 'id'>,
  flags = '',
): string {
  return `\`lograft topic discard-history --topic-id ${id}${flags} ${name.startsWith('-') ? '-- ' : ''}${name}\``
}

export function otherHistoryEvent(
  url: string,
  { name: partition, topic, index }: Pick<TieredPartition, 'name' | 'topic' | 'index'>,
  own: ManifestState,
  { id, stored: { key }, copy }: StoredHistory,
): BrokerEvent {
  const extent =
    copy === null
      ? 'an unreadable manifest'
      : `offsets [${copy.manifest.start}, ${uploadedEnd(copy.manifest)})`
  const found = `${url} has a different history of ${partition}, with ${extent}; the replicas have uploaded up to offset ${uploadedEnd(own)}.`
  const advice =
    'Uploads continue separately. The other history and the objects that both share are kept, also when they expire, ' +
    `and \`lograft topic restore\` can bring it back as a topic that reads those objects. When no such topic, backup or cluster needs them, run ${discardCommand(topic, ` --history ${index}=${id}`)}`
  if (id < own.ownedEpoch) {
    const message = `${found} The replicas were recovered or restored without it, or a copy of this cluster uses the store. ${advice}`
    return { level: 'warn', event: 'remote.history.lost', message, partition, key }
  }
  const message = `${found} A cluster with the same id has written it, so one of the two is a copy: stop the copy. ${advice}`
  return { level: 'warn', event: 'remote.history.foreign', message, partition, key }
}
