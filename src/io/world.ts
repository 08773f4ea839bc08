/**
 * Everything outside the process that the broker depends on: clock, disk, network and randomness. The broker runs
 * on the implementations for Node (`node-*.ts`); the simulation runs the same broker on simulated ones, so
 * that a seed determines a whole run.
 *
 * Code that runs in the simulation gets its time, timers, files, sockets and randomness only from here.
 */
import type { BufferPool } from '../base/buffer-pool.ts'
import type { Faulted } from '../base/errors.ts'
import type { ObjectStore } from './object-store.ts'

export interface World {
  readonly clock: Clock
  readonly disk: Disk
  readonly net: Net
  readonly random: Random
  /** Memory for what is read from sockets and files. */
  readonly buffers: BufferPool
  /** Absent in the simulated world, where `Workers` runs tasks inline. */
  readonly threads?: Threads
  /** Replaces the store that `lograft.remote.url` names. Brokers may share it, and do not close it. */
  readonly objectStore?: ObjectStore
}

export interface Threads {
  /** @param path of the thread's program, relative to src */
  create<Task, Outcome>(path: string, name: string): Thread<Task, Outcome>
}

export interface Thread<Task, Outcome> {
  /** Resolves with null when the thread cannot start, or has exited. */
  run(task: Task, transfer: readonly ArrayBuffer[]): Promise<Outcome | null>
  /** Ends the tasks in progress. The next task starts a new thread. */
  abort(): void
  close(): void
}

export interface Clock {
  /** Wall clock, ms since 1970, for timestamps and retention. It may jump. */
  now(): number
  /**
   * A wall time that has certainly been reached. Producers and committed offsets age by the monotonic clock, so that no
   * jump of the wall clock expires them, but they age at least up to this time. The test kit returns the time to which
   * a test has advanced its clock. Absent or 0, as in Node's clock, means that no such time is known.
   */
  expiryTime?(): number
  /** Monotonic time in ms, with a fraction, from an arbitrary zero, for timeouts and latencies. It never goes back. */
  monotonic(): number
  /** Calls back once, after `delayMs`. A pending timer does not keep the process alive. */
  setTimer(delayMs: number, callback: () => void): Timer
  /**
   * Calls back at the end of this turn of the event loop, after the I/O events that are ready now. Cannot be
   * cancelled.
   */
  soon(callback: () => void): void
}

export interface Timer {
  /** Prevents the callback. Does nothing if it has run already. */
  cancel(): void
}

/**
 * Why a broker writes, which decides how much of a nearly full disk the write may use (broker/storage/space-plan.ts). A
 * write without a purpose never uses the reserve. Only the broker's own layer of the disk reads it.
 */
export type WritePurpose =
  | 'optional'
  | 'records'
  | 'replica'
  | 'deadLetter'
  | 'progress'
  | 'registration'
  | 'upload'
  | 'snapshot'
  | 'coordinator'
  | 'rewrite'
  | 'metadata'
  | 'control'

export interface RemoveOptions {
  /** Whether the file does no harm if a crash brings it back, so that `syncFolder` need not wait while it is held. */
  readonly isGarbage?: boolean
}

/**
 * Methods that return no promise are synchronous on purpose. On Linux a write or a cached read of some KiB takes 1 to
 * 10 us, and a trip through the thread pool 30 to 60 us; besides, synchronous calls need no queue to keep their order.
 * Calls that may block (a sync, a read from the device, a write while many dirty pages wait) return a promise.
 *
 * Every method throws or rejects with Faulted('disk', ...), whose cause has Node's `code` (ENOENT, EIO...). It is
 * OutOfResources when the disk is full or hung, no descriptor is left or a file is held, except for a sync, whose failure is
 * final. Paths are absolute or relative to the process, with '/' between names.
 */
export interface Disk {
  /** 'read' and 'write' need an existing file; 'create' also creates it. None of them truncates. */
  open(path: string, mode: 'read' | 'write' | 'create', purpose?: WritePurpose): File
  /** Creates the directory and its parents where they do not exist. */
  mkdir(path: string, purpose?: WritePurpose): void
  /**
   * Takes all access away from users who are neither its owner nor in its group. Returns false if this process may not
   * change it, if it is missing, or if it is a directory for everyone, such as /tmp. Absent where files have no modes.
   */
  denyOthers?(path: string): boolean
  /** The names in a directory, sorted, without those of foreign-files.ts. Throws ENOENT when it does not exist. */
  list(path: string): string[]
  /** null when the path does not exist. */
  stat(path: string): { size: number; isFolder: boolean; modifiedMs: number } | null
  /** Renames a file. Close `to` first, as Windows cannot replace an open file. For directories, see `moveDirectory`. */
  rename(from: string, to: string, purpose?: WritePurpose): void
  /** Removes a file, if it exists. The space of a large file is freed later. */
  remove(path: string, options?: RemoveOptions): void
  /** Removes a directory with its contents, if it exists. */
  removeFolder(path: string): Promise<void>
  /** Allocates memory that suits `File.writeThrough`. Absent or undefined where any memory does as well. */
  allocateAligned?(bytes: number): Buffer | undefined
  /** As `File.readAsync`, but from the device and not the page cache. Resolves with null where that is impossible. */
  readDirect?(path: string, into: Buffer, position: number): Promise<number | null>
  /** Makes the entries of a directory durable: created, renamed and removed names. */
  syncFolder(path: string): Promise<void>
  freeBytes(path: string): number
  /** As in `df`: blocks that are reserved for root are neither used nor free. Without it, all that is not free is used. */
  usedBytes?(path: string): number
  totalBytes(path: string): number
  /** Takes an exclusive lock, which ends with the process. Returns null when another live process holds it. */
  lock(path: string): { release(): void } | null
  /**
   * From now on, a synchronous call that takes longer than `limitMs` is *overdue*: it continues in the background, and
   * throws DiskHung unless it is `close`. Until `poll` has reported its end, the caller may only read.
   * @param onFailure is called if the limit cannot be enforced. Calls then take any time
   */
  limitWaits?(limitMs: number, onFailure?: (cause: Error) => void): WaitLimit
  /** Whether that limit is in force, so that each synchronous change waits for another thread. */
  readonly hasWaitLimit?: boolean
  /**
   * Opens or creates, writes and closes several files in one call. Returns false if that is unavailable or a write has
   * failed; the caller must then write each file through `open`.
   */
  overwrite?(writes: readonly SmallWrite[]): boolean
}

export interface SmallWrite {
  readonly path: string
  readonly bytes: Buffer
  readonly position: number
}

export interface WaitLimit {
  /** The outcome of the overdue call; 'done' if there is none. */
  poll(): 'running' | 'done' | Error
  /** Lets calls take any time again. None may be overdue. */
  lift(): void
}

export interface File {
  readonly path: string
  /**
   * Writes all of `buffers`, one after the other, at `position`. Short writes are continued, so that all
   * bytes are written or a Faulted is thrown.
   */
  write(buffers: readonly Buffer[], position: number): void
  /**
   * As `write`, on the thread pool: for long writes and for those that may wait for the device. The buffers
   * must not change until it has completed. After a crash any part of it may be in the file. Its order
   * relative to other writes and truncations of the same range is undefined.
   */
  writeAsync(buffers: readonly Buffer[], position: number): Promise<void>
  /**
   * Reads cached bytes into `into`, from `position` on. Returns how many there were, which is less than asked
   * only at the end of the file.
   */
  read(into: Buffer, position: number): number
  /** As `read`, on the thread pool: for reads that may reach the device. */
  readAsync(into: Buffer, position: number): Promise<number>
  /**
   * fdatasync. A failure is final for this file and must not be retried: the kernel may have dropped the
   * dirty pages.
   */
  sync(): Promise<void>
  /**
   * Writes to a synced file and makes that durable, at a lower cost than `write` and `sync`. Resolves with
   * false if the caller has to use those instead, as it may unless `bytes` are whole pages from `allocateAligned`. They must not
   * change until it has completed. A failure is final, as that of `sync`.
   */
  writeThrough?(bytes: Buffer, position: number): Promise<boolean>
  /** Sets the file's size. It keeps `modifiedMs`, which stays the time of the last write. */
  truncate(size: number): void
  size(): number
  /** Never throws: if writes were lost, the next `sync` of this path fails. Does nothing for a closed file. */
  close(): void
}

export interface Net {
  /** The accepts and starts of TLS handshakes so far, on any port. Absent where they need no turn of the event loop. */
  readonly acceptedCount?: (() => number) | undefined
  /** Tells the test kit that only this process can reach the network, so that it puts HTTP on this network too. */
  readonly isSimulated?: boolean
  /**
   * Listens; port 0 picks a free port. Rejects with Faulted('net'), whose cause has a `code` such as
   * EADDRINUSE. `onFault` reports a connection that could not be accepted, as without free descriptors; the
   * listener continues.
   */
  listen(
    options: { host: string; port: number },
    onConnection: (connection: Connection) => void,
    onFault?: (fault: Faulted) => void,
  ): Promise<ListeningPort>
  /** Rejects with Faulted('net') when there is no connection within `timeoutMs`. */
  connect(options: { host: string; port: number; timeoutMs: number }): Promise<Connection>
}

export interface ListeningPort {
  readonly host: string
  /** The port that is listened on, also when 0 was asked for. */
  readonly port: number
  /** Stops accepting connections. Open ones stay open. */
  close(): Promise<void>
}

/**
 * A reliable, ordered stream of bytes. The handlers must be set in the turn of the event loop in which the
 * connection was created.
 */
export interface Connection {
  /** 'address:port' of the other side. */
  readonly remote: string
  /** With TLS: a secret that only the two ends of this session have (RFC 5705). */
  readonly sessionKey?: Buffer
  /** Receives bytes. The chunk is valid only until the handler returns, unless it lies in memory from `readInto`. */
  onData: (chunk: Buffer) => void
  /**
   * Called after each `onData`: returns the memory that the next bytes should be read into, or null for any.
   * `onData` then gets a slice from its start.
   */
  readInto: () => Buffer | null
  /** Called once, when the connection has closed for any reason. `fault` is null after a clean end. */
  onClose: (fault: Faulted | null) => void
  onDrain: () => void
  /**
   * Queues the buffers in order, without a copy: they must not change until they have been sent. Returns
   * false when `pendingBytes` is above the high-water mark of the connection; `onDrain` is then called when
   * it has fallen to zero.
   */
  write(buffers: readonly Buffer[]): boolean
  /** Bytes that `write` has accepted and the system has not. */
  readonly pendingBytes: number
  /** Stops and resumes reading, so that TCP slows the other side down. */
  pause(): void
  resume(): void
  /** Closes the connection after the queued bytes have been sent. */
  end(): void
  /** Closes the connection at once and drops the queued bytes. */
  destroy(): void
}

export interface Random {
  /** Uniform in [0, 1). */
  float(): number
  /** Uniform integer in [0, bound). */
  below(bound: number): number
  /** `size` random bytes that are fit for identifiers and secrets. */
  bytes(size: number): Buffer
}
