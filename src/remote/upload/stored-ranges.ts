/** Checks that the store holds what a manifest names. */
import { type ObjectStore, StoreFaulted } from '../../io/object-store.ts'
import type { RemoteRange } from '../../log/state/manifest.ts'
import { readFooter, readIndex } from '../object-format.ts'
import { depthOf } from './decisions.ts'

type Store = Pick<ObjectStore, 'get'>

export interface ObjectGap {
  /** The object that is missing or damaged. */
  readonly lost: RemoteRange
  /** The entries of a manifest that ends where the gap begins. */
  readonly before: readonly RemoteRange[]
}

/** Resolves with null if the object is missing or damaged. @throws Faulted for any other failure */
export async function nullIfLost<Result>(read: Promise<Result>): Promise<Result | null> {
  try {
    return await read
  } catch (error) {
    if (error instanceof StoreFaulted && (error.failure === 'missing' || error.failure === 'damaged'))
      return null
    throw error
  }
}

/** Whether the object is there, with the size and the footer that `range` describes. @throws Faulted */
export async function isStored(store: Store, range: RemoteRange): Promise<boolean> {
  const read = range.kind === 'index' ? readIndex : readFooter
  return (await nullIfLost<unknown>(read(store, range))) !== null
}

/** What an index object lists, as entries of a manifest. @throws Faulted */
export async function entriesOf(store: Store, index: RemoteRange): Promise<RemoteRange[]> {
  const depth = Math.max(1, depthOf(index) - 1)
  return (await readIndex(store, index)).map((one) => (one.kind === 'index' ? { ...one, depth } : one))
}

/** The first gap among the objects that hold the offsets [from, to); null if there is none. @throws Faulted */
export async function findGap(
  store: Store,
  entries: readonly RemoteRange[],
  from: number,
  to: number,
): Promise<ObjectGap | null> {
  for (const [at, range] of entries.entries()) {
    if (range.endOffset <= from || range.baseOffset >= to) continue
    if (range.kind === 'records' && (await isStored(store, range))) continue
    const listed = range.kind === 'index' ? await nullIfLost(entriesOf(store, range)) : null
    const gap = listed === null ? { lost: range, before: [] } : await findGap(store, listed, from, to)
    if (gap !== null) return { lost: gap.lost, before: [...entries.slice(0, at), ...gap.before] }
  }
  return null
}

/**
 * Whether a restored log still names an object under `prefix`. The objects that it has inherited come before those under
 * `ownPrefix`, but an index object may list both. @throws Faulted
 */
export async function readsObjectsUnder(
  store: Store,
  entries: readonly RemoteRange[],
  prefix: string,
  ownPrefix: string,
): Promise<boolean> {
  for (const range of entries) {
    if (range.key.startsWith(prefix)) return true
    if (range.kind === 'records' && range.key.startsWith(ownPrefix)) return false
    if (
      range.kind === 'index' &&
      (await readsObjectsUnder(store, await readIndex(store, range), prefix, ownPrefix))
    )
      return true
  }
  return false
}
