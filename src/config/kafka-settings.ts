/**
 * Settings of Apache Kafka's brokers that this broker does not have. A server.properties that was written for Kafka
 * names many of them. Most tune threads, protocols or storage that work differently here: they are accepted and have no
 * effect. A few promise something that users rely on: those are refused where that thing is in use.
 * @source ConfigCommand --describe --all of Apache Kafka 4.4.0, and the settings that Kafka 4 has removed
 */
import type { ConfigLevels } from './row.ts'

const prefixes = [
  'group.consumer.',
  'group.share.',
  'group.streams.',
  'remote.',
  'sasl.',
  'ssl.',
  'share.',
  'transaction.state.log.',
  'metadata.',
  'delegation.token.',
  'errors.deadletterqueue.',
  'controller.quorum.',
  'group.coordinator.',
  'metrics.',
  'replica.',
  'confluent.',
  'kafka.',
  'listener.name.',
  'rlmm.config.',
  'rsm.config.',
]

const names: ReadonlySet<string> = new Set([
  'add.partitions.to.txn.retry.backoff.max.ms',
  'add.partitions.to.txn.retry.backoff.ms',
  'alter.log.dirs.replication.quota.window.num',
  'alter.log.dirs.replication.quota.window.size.seconds',
  'auto.include.jmx.reporter',
  'background.threads',
  'broker.heartbeat.interval.ms',
  'broker.id.generation.enable',
  'controlled.shutdown.enable',
  'controller.quota.window.num',
  'controller.quota.window.size.seconds',
  'controller.socket.timeout.ms',
  'cordoned.log.dirs',
  'delete.records.purgatory.purge.interval.requests',
  'early.start.listeners',
  'fetch.purgatory.purge.interval.requests',
  'follower.fetch.last.tiered.offset.enable',
  'group.coordinator.new.enable',
  'initial.broker.registration.timeout.ms',
  'inter.broker.protocol.version',
  'kafka.metrics.polling.interval.secs',
  'kafka.metrics.reporters',
  'leader.imbalance.per.broker.percentage',
  'log.cleaner.io.buffer.load.factor',
  'log.cleaner.io.buffer.size',
  'log.cleaner.threads',
  'log.dir.failure.timeout.ms',
  'log.flush.offset.checkpoint.interval.ms',
  'log.flush.scheduler.interval.ms',
  'log.flush.start.offset.checkpoint.interval.ms',
  'log.message.downconversion.enable',
  'log.message.format.version',
  'log.message.timestamp.difference.max.ms',
  'metric.reporters',
  'num.io.threads',
  'num.network.threads',
  'num.recovery.threads.per.data.dir',
  'num.replica.alter.log.dirs.threads',
  'num.replica.fetchers',
  'offsets.commit.required.acks',
  'offsets.commit.timeout.ms',
  'offsets.load.buffer.size',
  'offsets.topic.compression.codec',
  'offsets.topic.replication.factor',
  'offsets.topic.segment.bytes',
  'producer.purgatory.purge.interval.requests',
  'queued.max.request.bytes',
  'quota.window.num',
  'quota.window.size.seconds',
  'replication.quota.window.num',
  'replication.quota.window.size.seconds',
  'request.timeout.ms',
  'reserved.broker.max.id',
  'socket.connection.setup.timeout.max.ms',
  'socket.connection.setup.timeout.ms',
  'socket.listen.backlog.size',
  'socket.receive.buffer.bytes',
  'socket.send.buffer.bytes',
  'telemetry.max.bytes',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms',
  'transaction.partition.verification.enable',
  'transaction.remove.expired.transaction.cleanup.interval.ms',
  'transaction.two.phase.commit.enable',
  'unstable.api.versions.enable',
  'unstable.feature.versions.enable',
  'zookeeper.connect',
  'zookeeper.connection.timeout.ms',
  'zookeeper.session.timeout.ms',
  'zookeeper.set.acl',
])

/**
 * The Kafka settings that can change at run time, and only tune Kafka's threads, its buffers or a feature that is off
 * here.
 */
export const dynamicTuning: ReadonlyMap<string, ConfigLevels> = new Map([
  ['background.threads', {}],
  ['follower.fetch.last.tiered.offset.enable', {}],
  ['group.consumer.assignment.interval.ms', {}],
  ['group.consumer.assignor.offload.enable', {}],
  ['group.coordinator.cached.buffer.max.bytes', {}],
  ['group.share.assignment.interval.ms', {}],
  ['group.share.assignor.offload.enable', {}],
  ['group.streams.assignment.interval.ms', {}],
  ['group.streams.assignor.offload.enable', {}],
  ['log.cleaner.io.buffer.load.factor', {}],
  ['log.cleaner.io.buffer.size', {}],
  ['log.cleaner.threads', {}],
  ['num.io.threads', {}],
  ['num.network.threads', {}],
  ['num.recovery.threads.per.data.dir', {}],
  ['num.replica.fetchers', {}],
  ['remote.fetch.max.wait.ms', {}],
  ['remote.list.offsets.request.timeout.ms', {}],
  ['remote.log.index.file.cache.total.size.bytes', {}],
  ['remote.log.manager.copier.thread.pool.size', {}],
  ['remote.log.manager.expiration.thread.pool.size', {}],
  ['remote.log.manager.follower.thread.pool.size', {}],
  ['remote.log.reader.threads', {}],
  ['replica.alter.log.dirs.io.max.bytes.per.second', {}],
  ['share.coordinator.cached.buffer.max.bytes', {}],
])

interface Guarantee {
  /** The values that can safely be ignored. */
  readonly harmless: RegExp
  /** The end of the error message for all other values. */
  readonly why: string
}

const guarantees: { readonly [name: string]: Guarantee } = {
  'alter.config.policy.class.name': {
    harmless: /^$/,
    why: 'would be ignored: lograft runs no policy classes',
  },
  'create.topic.policy.class.name': {
    harmless: /^$/,
    why: 'would be ignored: lograft runs no policy classes',
  },
  'client.quota.callback.class': {
    harmless: /^$/,
    why: 'would be ignored: quotas are set with lograft quota or kafka-configs',
  },
  'config.providers': { harmless: /^$/, why: 'works only with `lograft start`: write the values themselves' },
}

/** These promise nothing on a port without TLS. */
const tlsGuarantees: { readonly [name: string]: Guarantee } = {
  'security.providers': {
    harmless: /^$/,
    why: "would be ignored: lograft runs no Java classes, and uses the ciphers and certificate checks of Node's TLS",
  },
  'ssl.trustmanager.algorithm': {
    harmless: /^((Sun|Ibm)?(PKIX|X\.?509))?$/i,
    why: 'would be ignored: certificates are verified against the truststore, and by nothing else',
  },
}

/** Whether Kafka has the setting and it means nothing here. */
export function isKafkaOnly(name: string): boolean {
  return (
    names.has(name) ||
    name in guarantees ||
    name in tlsGuarantees ||
    prefixes.some((prefix) => name.startsWith(prefix))
  )
}

/** Whether AlterConfigs accepts the setting, although it means nothing here. */
export function isKafkaTuning(name: string): boolean {
  return dynamicTuning.has(name)
}

/** Returns why this value of a Kafka-only setting must be refused; null if it can be ignored. */
export function kafkaOnlyFault(name: string, text: string): string | null {
  return faultOf(guarantees[name], text)
}

/** As `kafkaOnlyFault`, for a listener that uses TLS. Without `listener`, the setting may be for any. */
export function kafkaOnlyTlsFault(name: string, text: string, listener?: string): string | null {
  const [, scope, setting = name] = /^listener\.name\.(.+?)\.(ssl\.[a-z]+\.[a-z]+)$/.exec(name) ?? []
  // A name that comes from an environment variable has dots in place of the listener's underscores and hyphens.
  const normalized = (word: string): string => word.toLowerCase().replace(/[-_]/g, '.')
  const applies = scope === undefined || listener === undefined || normalized(scope) === normalized(listener)
  return applies ? faultOf(tlsGuarantees[setting], text) : null
}

function faultOf(guarantee: Guarantee | undefined, text: string): string | null {
  return guarantee === undefined || guarantee.harmless.test(text.trim()) ? null : guarantee.why
}
