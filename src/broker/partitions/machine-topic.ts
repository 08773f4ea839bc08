/** Runs a machine on each partition of an internal topic that is open here, leader or follower. */

import { Faulted } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import type { StateKind } from '../../config/heap-shares.ts'
import { type MemoryUse, sumOfParts } from '../../config/memory-budget.ts'
import type { Settings } from '../../config/settings.ts'
import { Executor } from '../../executor/executor.ts'
import type { Clock } from '../../io/world.ts'
import type { Topic } from '../../machines/cluster/state.ts'
import type { Growth } from '../../machines/footprint.ts'
import type { Machine } from '../../machines/machine.ts'
import type { DiskSpace } from '../storage/disk-space.ts'
import { executorSettings } from './component-settings.ts'
import type { Partition } from './partition.ts'

export interface MachineTopicOptions {
  readonly space: Pick<DiskSpace, 'allowance'>
  readonly clock: Clock
  readonly settings: Settings
  readonly onEvent: (event: BrokerEvent) => void
}

export abstract class MachineTopic<
  State,
  Command extends { type: string },
  Change,
  Volatile,
  Replies extends Record<string, unknown>,
> {
  /**
   * The executors by partition index; undefined where a partition is offline or on other brokers. The array is empty
   * until `publish`.
   */
  readonly executors: (Executor<State, Command, Change, Volatile, Replies> | undefined)[] = []
  readonly #options: MachineTopicOptions
  /** The running machines by partition index. Unlike `executors`, this is filled before `publish` too. */
  readonly #running = new Map<
    number,
    { readonly executor: Executor<State, Command, Change, Volatile, Replies>; readonly partition: Partition }
  >()
  #machine: Machine<State, Command, Change, Volatile, Replies> | null = null

  constructor(options: MachineTopicOptions) {
    this.#options = options
  }

  /** @param partitions how many the topic has */
  protected abstract createMachine(partitions: number): Machine<State, Command, Change, Volatile, Replies>

  /** Called when an executor has become the leader and has loaded its state. */
  protected abstract serves(
    executor: Executor<State, Command, Change, Volatile, Replies>,
    partition: Partition,
  ): void

  /** Called within each decision that would add to an executor's state. */
  protected grows?(executor: Executor<State, Command, Change, Volatile, Replies>, growth: Growth): void

  /**
   * Starts the machine of a partition. Resolves when it serves, if it leads. A machine whose state cannot be read is
   * left out, and has reported that itself.
   */
  async openPartition(partition: Partition): Promise<void> {
    this.#machine ??= this.createMachine(partition.topic.placements.length)
    const executor = await this.#open(this.#machine, partition)
    if (executor === undefined) return
    executor.repairFromMemory(({ description }) => {
      const { name } = partition
      const message = `${name} is damaged, so this broker stores its state again from memory: ${description}. Check the disk`
      this.#options.onEvent({ level: 'error', event: 'machine.log.damaged', message, partition: name })
    })
    this.#running.set(partition.index, { executor, partition })
    if (this.executors.length > 0) this.#publish(executor, partition)
  }

  /** Fills `executors` in one step, because its length decides to which partition a key belongs. */
  publish(topic: Topic): void {
    if (this.executors.length > 0) return
    this.executors.length = topic.placements.length
    for (const { executor, partition } of this.#running.values()) this.#publish(executor, partition)
  }

  #publish(executor: Executor<State, Command, Change, Volatile, Replies>, partition: Partition): void {
    this.executors[partition.index] = executor
    if (executor.isReady) this.serves(executor, partition)
  }

  /** What one kind of state takes in the partitions that are open here. @param partBytesMax replaces the limit of each */
  memoryUse(kind: StateKind, partBytesMax?: number): MemoryUse {
    const parts = [...this.#running.values()].map(({ executor }) => executor.memoryUse(kind))
    return sumOfParts(parts.map(({ bytes, bytesMax }) => ({ bytes, bytesMax: partBytesMax ?? bytesMax })))
  }

  /** Stops the machine of a partition whose replica is about to be closed. */
  closePartition(index: number): void {
    this.#running.get(index)?.executor.close()
    this.#running.delete(index)
    if (index < this.executors.length) this.executors[index] = undefined
  }

  close(): void {
    for (const { executor } of this.#running.values()) executor.close()
  }

  async #open(
    machine: Machine<State, Command, Change, Volatile, Replies>,
    partition: Partition,
  ): Promise<Executor<State, Command, Change, Volatile, Replies> | undefined> {
    const { replica, index } = partition
    const { clock, settings, onEvent } = this.#options
    try {
      return await Executor.open({
        machine,
        replica,
        clock,
        settings: executorSettings(settings, partition.topic.placements.length),
        notLeader: 'NOT_COORDINATOR',
        onEvent,
        onServing: () => {
          const executor = this.executors[index]
          if (executor !== undefined) this.serves(executor, partition)
        },
        onGrowth: (growth) => {
          const executor = this.executors[index]
          if (executor !== undefined) this.grows?.(executor, growth)
        },
        onFailed: (cause) => {
          if (cause instanceof Faulted) partition.machineFault = cause
          if (cause instanceof Faulted && cause.source === 'bytes') partition.damaged(cause, 'replica')
        },
      })
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      return undefined
    }
  }
}
