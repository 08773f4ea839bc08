/**
 * How a broker divides its memory. Each use has a share of its own, so that a flood of one does not lock out the others.
 * The limits, the metrics and docs/reference/memory.md follow from this table.
 */
import type { SettingName } from './table.ts'

export interface MemoryShare {
  /** Of the JavaScript heap, or of the process's memory. */
  readonly fraction: number
  readonly holds: string
  readonly whenFull: string
  /** Overrides the share if it is set, and otherwise caps it with its default. */
  readonly setting?: SettingName
  /** A cache or work area, which is full in normal operation. */
  readonly isCache?: true
}

const rejected = 'additions get POLICY_VIOLATION'

// biome-ignore format: one row for each share
export const memoryBudget = {
  /** Buffers outside the heap. */
  process: {
    requests: { fraction: 1 / 8, setting: 'lograft.requests.bytes.max', holds: 'requests that are arriving or in progress', whenFull: 'large requests wait' },
    responses: { fraction: 1 / 8, setting: 'lograft.responses.bytes.max', holds: 'responses that are being read or wait for a client', whenFull: 'fetches get fewer records, or wait' },
    'newest batches': { fraction: 1 / 16, setting: 'lograft.tail.bytes.max', isCache: true, holds: 'small batches that their segments lack', whenFull: 'they are written sooner' },
    'free buffers': { fraction: 1 / 16, setting: 'lograft.buffers.bytes.max', isCache: true, holds: 'buffers for the next reads', whenFull: 'further ones are freed' },
    'segment indexes': { fraction: 1 / 64, isCache: true, holds: 'index blocks of old segments', whenFull: 'the oldest are read again when needed' },
    'compaction keys': { fraction: 1 / 16, setting: 'log.cleaner.dedupe.buffer.size', isCache: true, holds: 'the keys of the log that is being compacted', whenFull: 'compaction takes more rounds' },
    'tiered downloads': { fraction: 1 / 16, isCache: true, holds: 'records from the object store, at most 128 MiB', whenFull: 'they are downloaded again when needed' },
    'tiered uploads': { fraction: 1 / 16, isCache: true, holds: 'three large objects of at most 64 MiB', whenFull: 'large uploads wait' },
  },
  /** State that clients create. The rest of the heap is for the garbage collector, and for loading an image. */
  heap: {
    partitions: { fraction: 1 / 5, setting: 'lograft.partitions.max', holds: 'the partitions of the cluster', whenFull: 'new partitions are rejected' },
    'producer states': { fraction: 1 / 8, holds: 'the last batches of idempotent producers', whenFull: 'idle producers expire early' },
    'transactional ids': { fraction: 1 / 8, setting: 'lograft.transactional.ids.max', holds: 'transactional ids', whenFull: 'idle ids expire early' },
    transactions: { fraction: 1 / 64, holds: 'the partitions of open transactions, and ids over 128 characters', whenFull: rejected },
    'committed offsets': { fraction: 1 / 12, holds: 'groups, with their offsets and share state', whenFull: `idle groups are evicted, or ${rejected}` },
    'group members': { fraction: 1 / 24, holds: 'members and their assignments', whenFull: rejected },
    // A broker holds the next four twice: in the controller's machine and in its image of the cluster.
    ACLs: { fraction: 1 / 32, holds: 'ACLs', whenFull: rejected },
    users: { fraction: 1 / 128, holds: 'SCRAM credentials', whenFull: rejected },
    quotas: { fraction: 1 / 128, holds: 'client quotas', whenFull: rejected },
    configs: { fraction: 1 / 128, holds: 'configs of topics, groups and brokers', whenFull: rejected },
    schemas: { fraction: 1 / 24, holds: 'the schema registry', whenFull: 'additions get error 42205' },
    'fetch sessions': { fraction: 1 / 64, setting: 'lograft.fetch.session.partitions.max', holds: 'the partitions of fetch sessions', whenFull: 'consumers continue without sessions' },
    'share sessions': { fraction: 1 / 64, holds: 'the partitions of share sessions', whenFull: 'additions get SHARE_SESSION_LIMIT_REACHED' },
    'decoded requests': { fraction: 1 / 12, holds: 'the lists and text of requests in progress', whenFull: 'wide requests wait' },
    'waiting fetches': { fraction: 1 / 24, holds: 'the partitions of fetches that wait for records', whenFull: 'wide fetches get new records late' },
    // These are mostly in buffers, outside the heap itself.
    'waiting records': { fraction: 1 / 16, holds: 'jobs that are delayed or back off', whenFull: 'later jobs of their partition wait' },
  },
} as const satisfies Record<string, Record<string, MemoryShare>>

export type BufferShareName = keyof typeof memoryBudget.process
export type ShareName = BufferShareName | keyof typeof memoryBudget.heap

export const memoryShares: Readonly<Record<ShareName, MemoryShare>> = {
  ...memoryBudget.process,
  ...memoryBudget.heap,
}

/** The value of the label `use` in metrics. */
export const shareLabel = (name: string): string => name.toLowerCase().replaceAll(' ', '_')

export interface MemoryUse {
  readonly bytes: number
  readonly bytesMax: number
  /** For a share that is divided among partitions, the used fraction of the fullest part. */
  readonly fullestRatio?: number
}

export type MemoryUses = Readonly<Record<ShareName, MemoryUse>>

export const unused: MemoryUse = { bytes: 0, bytesMax: 0 }

export const fillRatio = ({ bytes, bytesMax, fullestRatio }: MemoryUse): number =>
  fullestRatio ?? (bytes === 0 ? 0 : bytes / Math.max(1, bytesMax))

/** The use of a share whose parts each have a limit of their own. */
export const sumOfParts = (parts: readonly MemoryUse[]): MemoryUse => ({
  bytes: parts.reduce((sum, { bytes }) => sum + bytes, 0),
  bytesMax: parts.reduce((sum, { bytesMax }) => sum + bytesMax, 0),
  fullestRatio: Math.max(0, ...parts.map(fillRatio)),
})
