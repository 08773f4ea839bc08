/** Finds the mistakes in the configuration of an object store before records depend on it. */
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { type ObjectStore, StoreFaulted } from '../../io/object-store.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { World } from '../../io/world.ts'

/** How long a slow store may delay the start. */
const startWaitMs = 5000
const compareEveryMs = 30_000
const retryMs = 1000
const missesMax = 3

/**
 * Writes, reads, lists and removes a small object, and returns whether that has worked. A store that is down, or has
 * worked before, only gets a warning, because the broker's partitions do not need it to serve their newest records.
 * @throws Refused INVALID_CONFIG when a new store's bucket, credentials or their rights are wrong
 */
export async function checkStoreAccess(
  store: ObjectStore,
  { clock, random }: Pick<World, 'clock' | 'random'>,
  onEvent: (event: BrokerEvent) => void,
  hasWorked = async (): Promise<boolean> => false,
): Promise<boolean> {
  const scope = new TaskScope(clock)
  const timeout = new StoreFaulted('unavailable', `no response within ${startWaitMs / 1000} s`)
  const fault = await Promise.race([
    probe(store, random.bytes(16)),
    scope.sleep(startWaitMs).then(() => timeout),
  ]).finally(() => scope.cancel())
  if (fault === null) return true
  const problem = `the object store ${store.url} cannot be ${fault.failure === 'unavailable' ? 'reached' : 'used'}: ${fault.description}`
  if (fault.failure !== 'unavailable' && !(await hasWorked().catch(falseIfFaulted)))
    throw new Refused('INVALID_CONFIG', problem)
  onEvent({
    level: 'warn',
    event: 'remote.store.unreachable',
    message:
      `${problem}. The broker starts, and keeps all records on its disk until the store is back. ` +
      'If it is not down or full, correct lograft.remote.url, lograft.remote.endpoint or the credentials',
  })
  return false
}

function falseIfFaulted(error: unknown): false {
  if (error instanceof StoreFaulted) return false
  throw error
}

/** The brokers of a cluster that have left their marker in the store. @throws StoreFaulted */
export async function brokersUsing(store: ObjectStore, clusterId: string): Promise<Set<number>> {
  const prefix = markersPrefix(clusterId)
  const ids = new Set<number>()
  for (let after: string | undefined; ;) {
    const { objects, isTruncated } = await store.list(prefix, after)
    for (const { key } of objects) ids.add(Number(key.slice(prefix.length)))
    if (!isTruncated) return ids
    after = objects.at(-1)?.key
  }
}

const markersPrefix = (clusterId: string): string => `${clusterId}/brokers/`

async function probe(store: ObjectStore, content: Buffer): Promise<StoreFaulted | null> {
  const key = `probe-${content.toString('hex')}`
  const read = Buffer.alloc(content.length)
  try {
    // Begin with the listing, whose errors tell a missing bucket from missing rights on every server.
    await store.list(key)
    await store.put(key, [content])
    await store.get(key, read, 0)
    await store.remove([key])
    return read.equals(content) ? null : new StoreFaulted('damaged', 'it does not return what was written')
  } catch (error) {
    if (error instanceof StoreFaulted) return error
    throw error
  }
}

export interface StoreUsers {
  /** This broker. */
  readonly nodeId: number
  /** The running brokers that have an object store. */
  running(): readonly number[]
}

export interface SharedStoreOptions {
  readonly store: ObjectStore
  readonly clusterId: string
  readonly members: StoreUsers
  /** The keys of a few objects that this broker's partitions have in the cluster's store. */
  readonly sampleKeys: () => readonly string[]
  /** Called whenever this broker's marker was found or written. */
  readonly onUsed: () => Promise<void>
  readonly onEvent: (event: BrokerEvent) => void
}

/**
 * Finds out whether the brokers share one store: each leaves a marker in its own, and looks for those of the others.
 * Comparing their settings would not do, because one store can have several addresses, and the same directory name on
 * two machines can be two stores.
 */
export class SharedStore {
  readonly #options: SharedStoreOptions
  /** How often in a row each marker was missing. At first, its broker may just have started. */
  readonly #misses = new Map<number, number>()

  constructor(options: SharedStoreOptions) {
    this.#options = options
  }

  /** Keeps this broker's marker in the store, and reports the running brokers that have none. */
  start(scope: TaskScope): void {
    scope.repeat(async () => {
      try {
        await this.#compare()
        await scope.sleep(compareEveryMs)
      } catch (error) {
        // The uploads report a store that fails, so just try again.
        if (!(error instanceof StoreFaulted)) throw error
        await scope.sleep(retryMs)
      }
    })
  }

  /**
   * Checks that a majority of a partition's replicas use this store. All replicas evict what is uploaded, so a store
   * that only the leader has would hold the only copy. @throws StoreFaulted
   */
  async checkUsedBy(replicas: readonly number[]): Promise<void> {
    const users = await this.#join()
    const count = replicas.filter((id) => users.has(id)).length
    if (count > replicas.length / 2) return
    throw new StoreFaulted(
      'refused',
      `this store is used by only ${count} of its ${replicas.length} replicas. ` +
        'Give all brokers the same lograft.remote.url; a directory must be on a shared file system',
    )
  }

  async #compare(): Promise<void> {
    const { store, members, onEvent, onUsed } = this.#options
    const users = await this.#join()
    await onUsed()
    for (const id of users) this.#misses.delete(id)
    for (const id of members.running()) {
      if (users.has(id)) continue
      this.#misses.set(id, (this.#misses.get(id) ?? 0) + 1)
      if (this.#misses.get(id) !== missesMax) continue
      onEvent({
        level: 'error',
        event: 'remote.store.mismatch',
        message:
          `broker ${id} has not written to ${store.url}, so it uses a different object store or cannot reach this one. ` +
          'Brokers cannot read what was uploaded to a different store: give all the same one, and copy the objects of the others into it',
        broker: id,
      })
    }
  }

  /** Leaves this broker's marker, and returns the brokers that have one. @throws StoreFaulted */
  async #join(): Promise<Set<number>> {
    const { store, clusterId, members } = this.#options
    const { nodeId } = members
    const users = await brokersUsing(store, clusterId)
    if (users.size === 0) await this.#checkHasObjects()
    if (!users.has(nodeId))
      await store.put(`${markersPrefix(clusterId)}${nodeId}`, [Buffer.from(`${nodeId}\n`)])
    return users.add(nodeId)
  }

  /** Keeps partitions without earlier uploads out of a store that is mistaken, emptied or not mounted. */
  async #checkHasObjects(): Promise<void> {
    const { store, sampleKeys } = this.#options
    const keys = sampleKeys()
    if (keys.length === 0) return
    for (const key of keys) if ((await store.list(key)).objects.length > 0) return
    throw new StoreFaulted(
      'missing',
      `the store lacks what this cluster has uploaded before, such as ${keys[0]}. Correct lograft.remote.url, or copy the objects there. ` +
        'If they are lost, turn remote.storage.enable off for every topic, wait for the events remote.disabled, and turn it on again',
    )
  }
}
