/** The workloads that run real clients with default settings against brokers with default settings. */

export interface Workload {
  /** For `--only`, and the key in the results file. */
  readonly name: string
  /** States the workload in tables and charts. */
  readonly title: string
  /** `throughput` sends as fast as it can; `latency` sends at a fixed rate. */
  readonly kind: 'throughput' | 'latency'
  /** Also the replication factor. */
  readonly brokers: 1 | 3
  readonly partitions: number
  readonly client: 'java' | 'librdkafka'
  /** Opens the load in the client program. */
  readonly command: readonly [name: string, ...args: (string | number)[]]
  readonly turnSeconds: number
  /** The length of its discarded first turn. */
  readonly warmUpSeconds: number
}

export function javaProducer(name: string, brokers: 1 | 3, partitions: number, codec = 'none'): Workload {
  const title = [
    brokers === 1 ? 'one broker' : 'three brokers',
    partitions === 1 ? '1 partition' : `${partitions.toLocaleString('en-US')} partitions`,
    ...(codec === 'none' ? [] : [codec]),
  ].join(', ')
  return {
    name,
    title,
    kind: 'throughput',
    brokers,
    partitions,
    client: 'java',
    command: ['flood', 1000, codec],
    turnSeconds: 3,
    warmUpSeconds: 3,
  }
}

const keyed = { recordBytes: 500, perSecond: 3000 }
const tail = { recordBytes: 100, consumers: 4, activePartitions: 10, perSecond: 500 }

/** In the order in which they run. Topics are not deleted, so those with 1,000 partitions come last. */
export const workloads: readonly Workload[] = [
  javaProducer('java-1', 1, 1),
  javaProducer('java-100', 1, 100),
  javaProducer('java-lz4', 1, 100, 'lz4'),
  javaProducer('java-zstd', 1, 100, 'zstd'),
  {
    name: 'keyed',
    title: 'librdkafka, 3,000 keyed records/s, 100 partitions',
    kind: 'latency',
    brokers: 1,
    partitions: 100,
    client: 'librdkafka',
    command: ['keyed', keyed.recordBytes, keyed.perSecond],
    turnSeconds: 3,
    warmUpSeconds: 5,
  },
  javaProducer('java-1000', 1, 1000),
  {
    name: 'tail',
    title: 'consumer group, 1,000 mostly idle partitions',
    kind: 'latency',
    brokers: 1,
    partitions: 1000,
    client: 'java',
    command: ['tail', tail.recordBytes, tail.consumers, tail.activePartitions, tail.perSecond],
    // Each turn contains one automatic offset commit of every consumer.
    turnSeconds: 5,
    // No earlier workload warms the fetch path.
    warmUpSeconds: 8,
  },
  javaProducer('three-1', 3, 1),
  javaProducer('three-100', 3, 100),
]
