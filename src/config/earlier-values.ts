/**
 * Settings and values that the previous release cannot apply. A broker of that release stops on a topic config that it
 * cannot parse, and ignores an unknown broker config, so a cluster that may still run one stores neither.
 */

const addedAtLevel4: ReadonlySet<string> = new Set([
  'errors.deadletterqueue.auto.create.topics.enable',
  'errors.deadletterqueue.group.enable',
  'errors.deadletterqueue.topic.name.prefix',
  'group.consumer.assignor.offload.enable',
  'group.share.assignor.offload.enable',
  'group.streams.assignor.offload.enable',
  'lograft.restore.source',
  'log.remote.copy.lag.bytes',
  'log.remote.copy.lag.ms',
  'lograft.balancer.absence.ms',
  'lograft.balancer.bytes.per.second',
  'lograft.balancer.disk.percent',
  'lograft.balancer.enable',
  'lograft.balancer.moves.max',
  'max.decompressed.message.bytes',
  'replica.alter.log.dirs.io.max.bytes.per.second',
])

const enabledAtLevel4: ReadonlySet<string> = new Set(['log.preallocate', 'remote.storage.enable'])

/** Whether the releases below feature level 4 lack a broker setting, or this value of it. */
export function isAddedAtLevel4(name: string, text: string): boolean {
  return addedAtLevel4.has(name) || (enabledAtLevel4.has(name) && text === 'true')
}

/** The settings from feature level 6 on that all brokers must apply alike, with their features. */
export const settingFeatures: ReadonlyMap<string, 'promptRetention' | 'declaredQueues' | 'snapshotUndo'> =
  new Map([
    ['lograft.retention.prompt', 'promptRetention'],
    ['lograft.queue', 'declaredQueues'],
    ['lograft.snapshot.undo.ms', 'snapshotUndo'],
  ])

/** Whether a value is invalid, but earlier releases ignored its setting. It must not keep a broker from starting. */
export function isIgnoredValue(name: string, text: string): boolean {
  return name === 'errors.deadletterqueue.auto.create.topics.enable' && !/^(true|false)$/i.test(text.trim())
}
