/**
 * Which brokers are out of disk space. Such a broker tells all others at each check of its disk, and their responses say
 * what its followers may delete. replica/replica-space.ts decides what that means for each replica.
 *
 * An announcement expires unless it is repeated, so no lost message or crash leaves a broker marked as full.
 */
import { Reader } from '../../base/bytes.ts'
import { Refused } from '../../base/errors.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { Clock, Timer } from '../../io/world.ts'
import { decodeManifestState, encodeManifestState } from '../../log/state/manifest-format.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { ReplicaHost } from '../../replica/replica-host.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { Partition } from '../partitions/partition.ts'
import { checkMs, type DiskSpace } from '../storage/disk-space.ts'

export interface FullDisksOptions {
  readonly nodeId: number
  readonly clock: Pick<Clock, 'setTimer' | 'monotonic'>
  readonly image: Readonly<ClusterState>
  readonly space: Pick<DiskSpace, 'isOutOfSpace' | 'onChecked'>
  readonly host: Pick<ReplicaHost, 'outOfSpace' | 'setOutOfSpace'>
  readonly partitions: Pick<HostedPartitions, 'get' | 'all'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
}

type Announcement = ReturnType<typeof peerCalls.diskSpace.decodeRequest>
type Deletions = ReturnType<typeof peerCalls.diskSpace.decodeResponse>['deletions']

const expiryMs = 3.5 * checkMs
/** The limit for the manifests in one response. The remaining deletions follow in the next. */
const manifestBytesMax = 1_048_576
const noBytes = Buffer.alloc(0)

export class FullDisks {
  readonly #options: FullDisksOptions
  readonly #scope: TaskScope
  /** The timers that end the announcements of other brokers. */
  readonly #expiries = new Map<number, Timer>()
  /** When this broker's last announcement of a full disk expires. Its withdrawal may get lost, and is repeated until then. */
  #announcedUntilMs = -Infinity

  constructor(options: FullDisksOptions) {
    const { nodeId, clock, space, host, calls } = options
    this.#options = options
    this.#scope = new TaskScope(clock)
    host.setOutOfSpace(nodeId, space.isOutOfSpace)
    space.onChecked = () => this.#checked()
    calls.serve(peerCalls.diskSpace, (announcement, from) => this.#receive(announcement, from))
  }

  /** Whether broker `id`, which may be this one, is out of disk space. */
  has(id: number): boolean {
    return this.#options.host.outOfSpace.has(id)
  }

  close(): void {
    this.#scope.cancel()
  }

  #checked(): void {
    const { nodeId, clock, image, space, host, partitions } = this.#options
    const { isOutOfSpace } = space
    if (this.#scope.isCancelled) return
    host.setOutOfSpace(nodeId, isOutOfSpace)
    if (isOutOfSpace) this.#announcedUntilMs = clock.monotonic() + expiryMs
    else if (clock.monotonic() >= this.#announcedUntilMs) return
    const byLeader = Map.groupBy(isOutOfSpace ? [...partitions.all()] : [], ({ replica }) => replica.leaderId)
    for (const id of image.brokers.keys())
      if (id !== nodeId) void this.#announce(id, isOutOfSpace, byLeader.get(id) ?? [])
  }

  async #announce(to: number, isOutOfSpace: boolean, followers: readonly Partition[]): Promise<void> {
    const { calls, partitions } = this.#options
    const replicas = followers.map(({ topic, index, replica }) => ({
      topicId: topic.id,
      index,
      start: replica.log.start,
    }))
    try {
      const { deletions } = await calls.call(to, peerCalls.diskSpace, { isOutOfSpace, replicas })
      for (const { topicId, index, epoch, start, manifest: bytes } of deletions) {
        const manifest = bytes.length === 0 ? null : decodeManifestState(new Reader(bytes))
        partitions.get(topicId, index)?.replica.space.accept(to, { epoch, start, manifest })
      }
    } catch (error) {
      // The next check repeats the announcement, or the last one expires.
      if (!(error instanceof Refused)) throw error
    }
  }

  #receive({ isOutOfSpace, replicas }: Announcement, from: number): { deletions: Deletions } {
    const { host } = this.#options
    const expire = (): void => {
      this.#expiries.get(from)?.cancel()
      this.#expiries.delete(from)
      host.setOutOfSpace(from, false)
    }
    if (isOutOfSpace) {
      this.#expiries.get(from)?.cancel()
      this.#expiries.set(from, this.#scope.setTimer(expiryMs, expire))
      host.setOutOfSpace(from, true)
    } else expire()
    return { deletions: [...this.#deletionsFor(from, replicas)] }
  }

  *#deletionsFor(broker: number, replicas: Announcement['replicas']): Generator<Deletions[number]> {
    let bytes = 0
    for (const { topicId, index, start } of replicas) {
      const deletion = this.#options.partitions.get(topicId, index)?.replica.space.deletionFor(broker, start)
      if (deletion === undefined || deletion === null) continue
      const manifest = deletion.manifest === null ? noBytes : encodeManifestState(deletion.manifest)
      yield { topicId, index, epoch: deletion.epoch, start: deletion.start, manifest }
      bytes += manifest.length
      if (bytes >= manifestBytesMax) return
    }
  }
}
