/**
 * DescribeLogDirs: the size of the partitions on this broker, which has one log directory. @source KIP-113, KIP-827
 */
import type { Broker } from '../../broker/broker.ts'
import type { Partition } from '../../broker/partitions/partition.ts'
import { DescribeLogDirs } from '../../protocol/apis/describe-log-dirs.ts'
import { handler } from '../handler.ts'
import { describeLogDirsAccess } from './access.ts'

export const describeLogDirsHandler = handler(
  DescribeLogDirs,
  describeLogDirsAccess,
  (request, { broker }) => {
    const topics = new Map<string, Partition[]>()
    if (request.topics === null) {
      for (const { name, placements } of broker.image.topics.all()) {
        topics.set(name, here(broker, name, placements.keys()))
      }
    } else {
      for (const [name, asked] of Map.groupBy(request.topics, ({ topic }) => topic)) {
        const indexes = asked.flatMap(({ partitions }) => partitions)
        topics.set(name, here(broker, name, indexes))
      }
    }
    const held = [...topics].filter(([, partitions]) => partitions.length > 0)
    return { errorCode: 0, results: [describe(broker, held, request.wantsDiskBytes)] }
  },
)

function here(broker: Broker, topic: string, indexes: Iterable<number>): Partition[] {
  const id = broker.image.topics.byName(topic)?.id
  if (id === undefined) return []
  return [...indexes].flatMap((index) => broker.partition(id, index) ?? [])
}

function describe(
  broker: Broker,
  held: readonly (readonly [string, readonly Partition[]])[],
  wantsDiskBytes: boolean,
) {
  return {
    errorCode: 0,
    logDir: broker.dataDir,
    topics: held.map(([name, partitions]) => ({
      name,
      partitions: partitions.map(({ index, replica }) => ({
        partitionIndex: index,
        partitionSize: wantsDiskBytes ? replica.log.diskBytes : replica.log.sizeBytes,
        offsetLag: Math.max(0, replica.highWatermark - replica.log.end),
        isFutureKey: false,
      })),
    })),
    totalBytes: broker.world.disk.totalBytes(broker.dataDir),
    usableBytes: broker.world.disk.freeBytes(broker.dataDir),
    isCordoned: false,
  }
}
