/** The faults of a disk under a running broker. */
import type { DiskFault, DiskOperation } from '../../src/testkit/world/sim-disk.ts'
import type { Machine } from '../support/machine.ts'
import { type Context, sleep } from './context.ts'
import type { Fault } from './faults.ts'
import type { Operator } from './operator.ts'

/** How long a fault waits for the disk operation that it replaces. */
const operationTimeoutMs = 500

/** The bytes that other programs leave free; or 'refusing': no file can grow, although the disk reports free space. */
export type Fullness = number | 'refusing'

/** null: the disk has space again. */
export function setFullness(machine: Machine, fullness: Fullness | null): void {
  machine.onDisk = fullness === 'refusing' ? diskFull : null
  machine.fillDisk(fullness === 'refusing' ? null : fullness)
}

export class DiskFaults {
  readonly #context: Context
  readonly #operator: Operator
  #resets = 0
  #shutdowns = 0

  constructor(context: Context, operator: Operator) {
    this.#context = context
    this.#operator = operator
  }

  /** Another fault resets connections, perhaps that of the operator. */
  noteReset(): void {
    this.#resets++
  }

  /** Another fault ends a process, which may be the one that is asked to delete a topic. */
  noteShutdown(): void {
    this.#shutdowns++
  }

  async fill(machine: Machine, { atMs, forMs, leftBytes }: Extract<Fault, { kind: 'fillDisk' }>) {
    if (leftBytes === undefined) {
      setFullness(machine, 'refusing')
      await sleep(this.#context, forMs)
      setFullness(machine, null)
      return
    }
    const topic = `obsolete-${atMs}`
    const shutdowns = this.#shutdowns
    const isAlone = this.#context.plan.brokers.length === 1
    const hasTopic = isAlone && (await this.#operator.createTopic(topic))
    machine.fillDisk(leftBytes)
    const untilMs = this.#context.clock.monotonic() + forMs
    if (hasTopic) await this.#makeRoom(topic, untilMs, shutdowns)
    await sleep(this.#context, untilMs - this.#context.clock.monotonic())
    machine.fillDisk(null)
  }

  /** Deletes a topic while the disk is full. Gives up if the broker has had more than `shutdowns`. */
  async #makeRoom(topic: string, untilMs: number, shutdowns: number): Promise<void> {
    const { clock, recorder } = this.#context
    for (let error: string | null = null; error === null;) {
      const resets = this.#resets
      error = await this.#operator.deleteTopic(topic)
      if (this.#shutdowns > shutdowns) return
      // A response that a reset has lost says nothing about the broker. The disk stays full for the next attempt.
      if (error === null && this.#resets > resets) continue
      const isDeleted = error === 'NONE' || error === 'UNKNOWN_TOPIC_OR_PARTITION'
      recorder.count(`topic deleted on a full disk: ${isDeleted}`)
      if (!isDeleted && clock.monotonic() >= untilMs)
        recorder.violate(`a topic cannot be deleted to make room on a full disk: ${error}`)
      if (clock.monotonic() >= untilMs) return
    }
  }

  /**
   * Replaces the `count`-th matching operation of the disk by a fault. Gives up when there are too few of
   * them.
   */
  async replaceOperation(
    machine: Machine,
    count: number,
    isMatch: (operation: DiskOperation) => boolean,
    fault: DiskFault,
  ): Promise<void> {
    let left = count
    await new Promise<void>((resolve) => {
      const timer = this.#context.clock.setTimer(operationTimeoutMs, resolve)
      machine.onDisk = (operation) => {
        if (!isMatch(operation) || --left > 0) return undefined
        machine.onDisk = null
        timer.cancel()
        // The broker finishes its turn before the injector continues.
        this.#context.clock.soon(resolve)
        return fault
      }
    })
    machine.onDisk = null
  }
}

function diskFull({ kind, bytes, growth = 0 }: DiskOperation): DiskFault | undefined {
  const needsSpace = growth > 0 || kind === 'create' || kind === 'mkdir'
  return needsSpace ? { code: 'ENOSPC', written: Math.floor(bytes / 2) } : undefined
}
