/** Embedded clusters that share one object store in memory. */
import { nodeWorld } from '../../src/io/node-world.ts'
import type { ClusterOptions } from '../../src/testkit/embedded/embedded.ts'
import { SimObjectStore } from '../../src/testkit/world/sim-object-store.ts'
import { until } from '../support/until.ts'
import type { Running } from './backup/site.ts'

export const newStore = (): SimObjectStore => new SimObjectStore(nodeWorld())

export function withStore(objectStore: SimObjectStore, options: ClusterOptions = {}): ClusterOptions {
  const settings = {
    'remote.log.storage.system.enable': true,
    'lograft.remote.delete.delay.ms': 0,
    'lograft.remote.url': 'file:///remote',
    'remote.log.manager.task.interval.ms': 20,
    'log.retention.check.interval.ms': 20,
    ...options.settings,
  }
  return { ...options, settings, world: { ...options.world, objectStore } }
}

/** A segment holds three of the batches of `values`, and leaves the disk when it is uploaded. */
export const tiered = {
  'remote.storage.enable': 'true',
  'segment.bytes': '1024',
  'local.retention.bytes': '1',
  'retention.ms': '-1',
}

export async function retentionOf({ client }: Running, topic: string, partition = 0) {
  const [described] = await client.admin().describeRetention([{ topic, partition }])
  if (described === undefined) throw new Error(`${topic}-${partition} is not described`)
  return described
}

/** Resolves with the end of the uploads, when all closed segments are only in the store and its manifest names them. */
export async function untilUploaded(
  site: Running,
  store: SimObjectStore,
  topic: string,
  partition = 0,
): Promise<number> {
  const [{ topicId = '' } = {}] = await site.client.admin().describeTopics([topic])
  const prefix = `${site.cluster.clusterId}/manifests/${topicId}/${partition}/`
  let end = -1
  await until(`${topic}-${partition} is uploaded`, async () => {
    const { segments, tiers } = await retentionOf(site, topic, partition)
    end = tiers?.uploadedEnd ?? -1
    const copies = [...store.objects].filter(([key]) => key.startsWith(prefix))
    const isCopied = copies.length === 1 && copies.every(([, copy]) => copy.includes(`"endOffset":${end},`))
    return segments.filter(({ tier }) => tier !== 'remote').length === 1 && isCopied
  })
  return end
}

/** The objects of a cluster, with their content. */
export function objectsOf(store: SimObjectStore, clusterId: string): Map<string, Buffer> {
  return new Map([...store.objects].filter(([key]) => key.startsWith(`${clusterId}/`)))
}
