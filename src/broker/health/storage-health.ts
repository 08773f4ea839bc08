/** Reports this broker's unrepaired damage and its disk plan, for its metrics and to other brokers. */

import type { Faulted } from '../../base/errors.ts'
import { sumOf } from '../../base/sum.ts'
import { logNameOf, parentOf } from '../../log/files/names.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import type { BrokerStorage, UnrepairedDamage } from '../../protocol/apis/describe-storage.ts'
import { reportCalls } from '../../protocol/peer/report-calls.ts'
import type { Replica } from '../../replica/replica.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { FileScrubber } from '../partitions/file-scrubber.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import { metadataTopicName } from '../partitions/internal-topics.ts'
import type { KeptCopySweeper } from '../replicas/kept-copy-sweeper.ts'
import type { DiskSpace } from '../storage/disk-space.ts'

export interface StorageHealthOptions {
  readonly nodeId: number
  readonly dataDir: string
  readonly image: Readonly<ClusterState>
  readonly partitions: Pick<HostedPartitions, 'all' | 'get' | 'fault'>
  readonly clusterLog: Replica
  readonly files: Pick<FileScrubber, 'damaged'>
  /** See `Scrubber.faults`. */
  readonly scrubFaults: () => ReadonlyMap<Replica, Faulted>
  readonly space: Pick<DiskSpace, 'plan'>
  readonly keptCopies: Pick<KeptCopySweeper, 'largestFirst'>
  readonly calls: Pick<PeerCalls, 'serve'>
}

/** How many ranges, files and kept copies are named. */
const namedMax = 5

export class StorageHealth {
  readonly #options: StorageHealthOptions

  constructor(options: StorageHealthOptions) {
    this.#options = options
    options.calls.serve(reportCalls.storage, () => this.#report())
  }

  /** Returns a row for each damaged replica, and one for the broker's own files. */
  damage(): UnrepairedDamage[] {
    const { dataDir, image, partitions, clusterLog, files } = this.#options
    const paths = Map.groupBy(
      files.damaged.map(([{ path }]) => path),
      parentOf,
    )
    const faults = this.#options.scrubFaults()
    const describe = (replica: Replica | undefined) =>
      replica === undefined
        ? null
        : (describeBatches(replica) ??
          describeFiles(paths.get(replica.log.directory)) ??
          faults.get(replica)?.description ??
          null)
    const rows: UnrepairedDamage[] = []
    const add = (topic: string | null, partition: number, description: string | null): void => {
      if (description !== null) rows.push({ topic, partition, description })
    }
    add(null, -1, describeFiles(paths.get(dataDir)))
    add(metadataTopicName, 0, describe(clusterLog))
    for (const { id, name, placements } of image.topics.all()) {
      for (const index of placements.keys()) {
        const partition = partitions.get(id, index)
        const fault = partitions.fault(id, index) ?? partition?.machineFault
        add(
          name,
          index,
          fault?.source === 'bytes'
            ? `the replica is offline: ${fault.description}`
            : describe(partition?.replica),
        )
      }
    }
    return rows
  }

  withoutMajority(): BrokerStorage['withoutMajority'] {
    const { partitions, clusterLog } = this.#options
    const rows = clusterLog.lacksReplicas ? [{ topic: metadataTopicName, partition: 0 }] : []
    for (const { topic, index, replica } of partitions.all())
      if (replica.lacksReplicas) rows.push({ topic: topic.name, partition: index })
    return rows
  }

  #report(): BrokerStorage {
    const { nodeId, space, keptCopies } = this.#options
    const { state, freeBytesMin, missingBytes, copyBytesMax } = space.plan
    const kept = keptCopies.largestFirst()
    return {
      nodeId,
      damage: this.damage(),
      withoutMajority: this.withoutMajority(),
      plan: {
        state,
        freeBytesMin,
        missingBytes,
        copyBytesMax: Math.min(copyBytesMax, Number.MAX_SAFE_INTEGER),
      },
      keptBytes: sumOf(kept, ({ bytes }) => bytes),
      keptCopies: kept.slice(0, namedMax),
    }
  }
}

function describeBatches({ log }: Replica): string | null {
  const { damage } = log
  if (damage.length === 0) return null
  return `offsets ${listed(damage.map(({ offset, endOffset }) => `${offset} to ${endOffset - 1}`))}`
}

function describeFiles(paths: readonly string[] | undefined): string | null {
  return paths === undefined
    ? null
    : `${paths.length === 1 ? 'file' : 'files'} ${listed(paths.map(logNameOf))}`
}

function listed(items: readonly string[]): string {
  const more = items.length > namedMax ? ` and ${items.length - namedMax} more` : ''
  return `${items.slice(0, namedMax).join(', ')}${more}`
}
