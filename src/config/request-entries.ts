/**
 * The heap that a decoded request takes is counted in *entries*: the elements of its lists, and its text. An entry can be
 * a single byte on the wire, yet cost an object and often a row of the response.
 */
import type { Settings } from './settings.ts'

/** The estimated heap for one entry, with its row of the response or its state in a waiting fetch. */
export const entryBytes = 400

/** The entries that a response's list of configs counts as. It is below `entriesPerPartition`, so a request can name every topic. */
export const entriesPerConfigList = 10

/** The most entries that a request needs for one partition, including its topic, and its replicas or offset metadata. */
const entriesPerPartition = 12
const entriesMin = 10_000
/** More entries would take seconds of CPU time, however large the heap is. */
const entriesMax = 1_000_000

export interface EntryLimits {
  /** Of one request. */
  readonly request: number
  /** Of all requests in progress, except fetches that wait. */
  readonly decoded: number
  /** Of all fetches that wait. */
  readonly waiting: number
}

/** The limits follow the heap, and grow with the cluster, so that a request can always name all its partitions. */
export function entryLimitsOf(settings: Pick<Settings, 'heapShare'>, partitions: number): EntryLimits {
  const needed = Math.max(entriesMin, entriesPerPartition * partitions)
  const halfShare = Math.floor(settings.heapShare('decoded requests') / entryBytes / 2)
  return {
    request: Math.max(needed, Math.min(halfShare, entriesMax)),
    decoded: 2 * Math.max(needed, halfShare),
    waiting: Math.max(needed, Math.floor(settings.heapShare('waiting fetches') / entryBytes)),
  }
}
