/**
 * The histories of a partition in the store. A history is what one log has uploaded. A further one begins when the log
 * loses a part of itself, or is copied. Each has a copy of its manifest, and exists as long as that copy does.
 */
import { type Faulted, UpgradeRequired } from '../base/errors.ts'
import { type ObjectStore, StoreFaulted } from '../io/object-store.ts'
import {
  copiesPrefix,
  listCopies,
  type ManifestCopy,
  type PartitionName,
  readCopy,
  type StoredCopy,
} from './manifest-copy.ts'

type Store = Pick<ObjectStore, 'get' | 'list'>

/** A history, as one copy of its manifest describes it. */
export interface StoredHistory {
  /** Higher than that of the history from which it has branched. For a copy that names no writer, its epoch. */
  readonly id: number
  readonly stored: StoredCopy
  /** null if it cannot be read; `damage` then says why. */
  readonly copy: ManifestCopy | null
  readonly damage: Faulted | null
}

/** A running cluster may replace a copy between its listing and its download. */
const readAttempts = 3
const concurrentReads = 16

/** The newest state of each history of a partition, in the order of their keys. @throws StoreFaulted */
export async function listHistories(
  store: Store,
  { clusterId, topicId, index }: PartitionName,
): Promise<StoredHistory[]> {
  const all = await readCopies(store, copiesPrefix(clusterId, topicId, index))
  const newest = new Map(all.map((history) => [history.id, history]))
  return all.filter((history) => newest.get(history.id) === history)
}

/**
 * All copies under a prefix from `copiesPrefix`, superseded ones included, in the order of their keys.
 * @param known copies that need no download
 * @throws StoreFaulted
 */
export async function readCopies(
  store: Store,
  prefix: string,
  known: readonly StoredHistory[] = [],
): Promise<StoredHistory[]> {
  const read = new Map(known.map((history) => [history.stored.key, history]))
  for (let attempt = 1; ; attempt++) {
    const listed: StoredCopy[] = []
    for await (const stored of listCopies(store, prefix)) listed.push(stored)
    const unread = listed.filter(({ key }) => !read.has(key))
    try {
      while (unread.length > 0) {
        const some = await Promise.all(unread.splice(0, concurrentReads).map((one) => download(store, one)))
        for (const history of some) read.set(history.stored.key, history)
      }
      return listed.flatMap(({ key }) => read.get(key) ?? [])
    } catch (error) {
      if (!(error instanceof StoreFaulted && error.failure === 'missing') || attempt === readAttempts)
        throw error
    }
  }
}

async function download(store: Store, stored: StoredCopy): Promise<StoredHistory> {
  try {
    const copy = await readCopy(store, stored)
    return { id: copy.writer?.history ?? stored.epoch, stored, copy, damage: null }
  } catch (error) {
    if (error instanceof UpgradeRequired || (error instanceof StoreFaulted && error.failure === 'damaged'))
      return { id: stored.epoch, stored, copy: null, damage: error }
    throw error
  }
}

/** Whether a copy claims to be of the history `id`. Release 0.4 names no writer, and writes in epochs from `id` on. */
export function isOfHistory(found: StoredHistory, id: number): boolean {
  return found.copy?.writer === undefined ? found.id >= id : found.id === id
}

/** The last part of an object's key, which names the history that uploads it. */
export function objectId(history: number, random: string): string {
  return `h${history}-${random}`
}

/** Returns null for an object of release 0.4. */
export function historyOfObject({ id }: { readonly id: string }): number | null {
  const digits = /^h(\d+)-/.exec(id)?.[1]
  return digits === undefined ? null : Number(digits)
}
