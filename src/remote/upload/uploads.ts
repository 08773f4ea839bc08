/**
 * Gives the uploaders of all partitions that a broker leads their turns: once in every interval, again while they have
 * more to do, and with back-off after a failure. A fixed number run at a time, in the order in which they were queued.
 */
import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { EventLimiter } from '../../io/event-limiter.ts'
import { StoreFaulted } from '../../io/object-store.ts'
import { exponentialBackoff, type TaskScope } from '../../io/task-scope.ts'
import { uploadedEnd } from '../../log/state/manifest.ts'
import { copiesPrefix, listCopies } from '../manifest-copy.ts'
import { PartitionUploader } from './partition-uploader.ts'
import type { TieredPartition, UploadContext } from './tiered-partition.ts'

interface Task {
  readonly uploader: PartitionUploader
  state: 'idle' | 'queued' | 'running' | 'backing off'
  /** The failed turns since the last one that succeeded or uploaded something. */
  failures: number
  /** Called when the next turn has ended. */
  readonly onTurnEnd: (() => void)[]
}

/** Tasks that wait for the same kind of work. */
interface Queue {
  readonly tasks: Set<Task>
  readonly run: (task: Task) => Promise<void>
  running: number
}

const runningMax = 8
/** A save waits for this, so it stays well below the timeouts of clients and of calls between brokers. */
const snapshotWaitMs = 2000
const firstRetryMs = 250
const eventIntervalMs = 60_000

export class Uploads {
  /** The turns that have failed since the start. */
  failures = 0
  readonly #context: UploadContext
  readonly #scope: TaskScope
  readonly #partitions: () => Iterable<TieredPartition>
  readonly #tasks = new Map<TieredPartition, Task>()
  readonly #turns: Queue = { tasks: new Set(), run: (task) => this.#turn(task), running: 0 }
  /** Claims do not wait for uploads, because a different log waits only a limited time for them. */
  readonly #claims: Queue = { tasks: new Set(), run: (task) => this.#claim(task), running: 0 }
  /** Since when the turns of each task have failed. */
  readonly #failing = new Map<Task, number>()
  readonly #events: EventLimiter<BrokerEvent>
  readonly #retryMs: (failures: number) => number

  constructor(context: UploadContext, scope: TaskScope, partitions: () => Iterable<TieredPartition>) {
    const { world, intervalMs, onEvent } = context
    this.#context = context
    this.#scope = scope
    this.#partitions = partitions
    this.#events = new EventLimiter({ clock: world.clock, onEvent, countMax: 1, intervalMs: eventIntervalMs })
    this.#retryMs = exponentialBackoff(firstRetryMs, Math.max(4 * firstRetryMs, intervalMs))
  }

  /** The partitions whose last turn has failed. */
  get failingPartitions(): number {
    return this.#failing.size
  }

  /** For how long the partition's turns have failed; null if the last one has succeeded. */
  failingMs(partition: TieredPartition): number | null {
    const task = this.#tasks.get(partition)
    const sinceMs = task && this.#failing.get(task)
    return sinceMs === undefined ? null : this.#context.world.clock.monotonic() - sinceMs
  }

  /** Finds the partitions whose copies someone else has changed, with one request for 1,000 partitions. */
  async watchCopies(): Promise<void> {
    const { store, clusterId } = this.#context
    const tasks = [...this.#tasks.values()].filter(({ state }) => state !== 'backing off')
    if (tasks.length === 0) return
    const keys = new Map(tasks.map(({ uploader }) => [uploader.history.prefix, new Set<string>()]))
    try {
      for await (const { topicId, index, key } of listCopies(store, copiesPrefix(clusterId)))
        keys.get(copiesPrefix(clusterId, topicId, index))?.add(key)
    } catch (error) {
      // The partitions that have work report a store that fails.
      if (error instanceof StoreFaulted) return
      throw error
    }
    for (const task of tasks) {
      const { history } = task.uploader
      history.observe(keys.get(history.prefix) ?? new Set())
      if (history.needsListing && (task.state === 'idle' || this.#turns.tasks.delete(task)))
        this.#enqueue(task, this.#claims)
    }
  }

  /** Queues a turn for each tiered partition that this broker leads, unless it has one coming. */
  async queueAll(): Promise<void> {
    for (const [partition, task] of this.#tasks) {
      if (task.uploader.isCurrent) continue
      this.#tasks.delete(partition)
      this.#failing.delete(task)
    }
    for (const partition of this.#partitions()) {
      if (this.queue(partition)) await this.#context.loopBudget.yieldIfSpent()
    }
  }

  /** Queues a turn for a partition, unless it has one coming. Returns whether it is tiered, and led by this broker. */
  queue(partition: TieredPartition): boolean {
    const { replica, settings } = partition
    if (!replica.isReady || (settings.remoteStorage !== 'on' && replica.log.manifest.revision === 0))
      return false
    const task = this.#taskOf(partition)
    if (task.state === 'idle') this.#enqueue(task)
    return true
  }

  /**
   * Resolves with the offset that these series have reached in the store. If that is below `offset`, the partition gets a turn
   * first, unless that takes long.
   */
  async awaitSnapshot(
    partition: TieredPartition,
    offset: number,
    labels: readonly string[],
  ): Promise<number> {
    if (!partition.replica.isReady) return 0
    const task = this.#taskOf(partition)
    const { history } = task.uploader
    const timeout = this.#scope.sleep(snapshotWaitMs)
    // A turn that is running may have looked for snapshots before this one was saved.
    for (
      let turns = 0;
      turns < 2 && history.copiedSnapshotOffset(labels) < offset && task.failures === 0;
      turns++
    ) {
      if (task.state === 'idle') this.#enqueue(task)
      await Promise.race([timeout, new Promise<void>((resolve) => task.onTurnEnd.push(resolve))])
    }
    return history.copiedSnapshotOffset(labels)
  }

  #taskOf(partition: TieredPartition): Task {
    const known = this.#tasks.get(partition)
    if (known?.uploader.isCurrent) return known
    if (known !== undefined) this.#failing.delete(known)
    const task: Task = {
      uploader: new PartitionUploader(this.#context, partition),
      state: 'idle',
      failures: 0,
      onTurnEnd: [],
    }
    this.#tasks.set(partition, task)
    return task
  }

  #enqueue(task: Task, queue = this.#turns): void {
    task.state = 'queued'
    queue.tasks.add(task)
    if (queue.running < runningMax) this.#scope.spawn(() => this.#work(queue))
  }

  async #work(queue: Queue): Promise<void> {
    queue.running++
    for (const task of queue.tasks) {
      queue.tasks.delete(task)
      task.state = 'running'
      await this.#context.loopBudget.yieldIfSpent()
      if (this.#scope.isCancelled) break
      await queue.run(task).catch((error: unknown) => this.#backOff(task, error))
      if (queue === this.#turns) for (const resolve of task.onTurnEnd.splice(0)) resolve()
    }
    queue.running--
  }

  async #claim(task: Task): Promise<void> {
    await task.uploader.claim()
    this.#enqueue(task)
  }

  async #turn(task: Task): Promise<void> {
    const { log } = task.uploader.partition.replica
    const before = uploadedEnd(log.manifest)
    const hasMore = await task.uploader.turn().finally(() => {
      // A store that fails only some requests must not slow the uploads down to one turn in each interval.
      if (uploadedEnd(log.manifest) > before) task.failures = 0
    })
    this.#succeeded(task)
    if (hasMore) this.#enqueue(task)
    else task.state = 'idle'
  }

  #backOff(task: Task, error: unknown): void {
    if (!(error instanceof Refused || error instanceof Faulted)) throw error
    if (this.#scope.isCancelled || !task.uploader.isCurrent) return
    task.uploader.history.invalidate()
    // A refusal comes from the quorum or the controller, which report their own problems.
    if (error instanceof Faulted) this.#failed(task, error)
    task.state = 'backing off'
    this.#scope.setTimer(this.#retryMs(++task.failures), () => this.#enqueue(task))
  }

  #succeeded(task: Task): void {
    task.failures = 0
    if (!this.#failing.delete(task) || this.#failing.size > 0) return
    const message = `uploads to ${this.#context.store.url} have resumed`
    this.#events.reportLimited('', { level: 'info', event: 'remote.upload.resumed', message })
  }

  #failed(task: Task, fault: Faulted): void {
    const { name } = task.uploader.partition
    const isOutage = fault instanceof StoreFaulted && fault.failure === 'unavailable'
    this.failures++
    if (!this.#failing.has(task)) this.#failing.set(task, this.#context.world.clock.monotonic())
    this.#events.reportLimited(fault instanceof StoreFaulted ? fault.failure : '', {
      level: isOutage ? 'warn' : 'error',
      event: 'remote.upload.failed',
      message:
        `${name} cannot be tiered to ${this.#context.store.url}: ${fault.description}. The broker retries, and keeps ` +
        `what is not uploaded on its disk, where a full disk rejects producers. Check the ${fault instanceof StoreFaulted ? 'store' : 'disk'}`,
      partition: name,
    })
  }
}
