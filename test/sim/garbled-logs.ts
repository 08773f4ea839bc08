/**
 * Plays the operator of an only replica that a start refuses because a power loss has left garbage in it
 * (docs/recovery.md, "Repair the only replica"). Every other refusal is left to the checks.
 *
 * A repair may give up only records that were never acknowledged, so the checks excuse nothing but the gaps in the offsets.
 */
import { Faulted } from '../../src/base/errors.ts'
import type { BrokerEvent } from '../../src/base/event.ts'
import { clusterLogName } from '../../src/broker/partitions/internal-topics.ts'
import { acceptLossName } from '../../src/broker/storage/accepted-losses.ts'
import { needsRepair } from '../../src/log/recovery/log-condition.ts'
import { describeLoss, LogRepair } from '../../src/tools/recovery/log-repair.ts'
import type { StoppedBroker } from '../../src/tools/recovery/stopped-broker.ts'
import { isAboutGarbage } from '../support/garbage.ts'
import type { Machine } from '../support/machine.ts'
import { withStopped } from '../tools/recovery/offline.ts'
import type { Context } from './context.ts'

export class GarbledLogs {
  readonly #context: Context
  /** By machine: the directories that wait for `log repair`. */
  readonly #refused = new Map<Machine, Set<string>>()
  readonly #repairing = new Set<Machine>()

  constructor(context: Context) {
    this.#context = context
  }

  /** Returns whether the event calls for a repair. */
  note(machine: Machine, { event, message, folder }: BrokerEvent): boolean {
    if (event !== 'partition.offline' || !isAboutGarbage(machine.garbledFiles, message)) return false
    this.#refused.set(machine, (this.#refused.get(machine) ?? new Set<string>()).add(String(folder)))
    return true
  }

  awaitsRepair(machine: Machine): boolean {
    return (this.#refused.get(machine)?.size ?? 0) > 0
  }

  /** Follows the advice of a broker that has refused its metadata log. Returns whether garbage was the reason. */
  acceptLossOfMetadata(machine: Machine, { message }: Error): boolean {
    const path = `${machine.dataDir}/${acceptLossName(clusterLogName)}`
    if (!isAboutGarbage(machine.garbledFiles, message) || !message.includes(`create the empty file ${path}`))
      return false
    try {
      machine.mount.open(path, 'create').close()
      this.#context.recorder.count('operator: loss of garbled metadata accepted')
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
    }
    return true
  }

  /** Runs `log repair` on a stopped broker. Resolves with false if a fault of the disk has ended the command. */
  async repair(machine: Machine): Promise<boolean> {
    const { clock, recorder } = this.#context
    this.#repairing.add(machine)
    try {
      await withStopped(clock, [machine], async (brokers) => {
        for (const broker of brokers) await this.#repairOn(broker, this.#refused.get(machine) ?? new Set())
      })
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      recorder.trace(`log repair on ${machine.host} fails: ${error.message}`)
      // The metadata log, which the command needs, may be garbled too.
      if (error.source === 'bytes' && isAboutGarbage(machine.garbledFiles, error.message)) return true
      if (error.source !== 'bytes') return false
      recorder.violate(`log repair on ${machine.host} fails: ${error.message}`)
    } finally {
      this.#repairing.delete(machine)
    }
    this.#refused.delete(machine)
    return true
  }

  /** A fault that would end the broker ends the command instead. */
  interrupt(machine: Machine): void {
    if (this.#repairing.delete(machine)) machine.disk.kill()
  }

  async #repairOn(broker: StoppedBroker, directories: ReadonlySet<string>): Promise<void> {
    const { recorder } = this.#context
    const { topics } = await broker.clusterState()
    const logs = [...topics.all()].flatMap((topic) =>
      topic.placements.map((_, index) => new LogRepair(broker, topic, index, 0)),
    )
    for (const log of logs.filter(({ directory }) => directories.has(directory))) {
      // That takes `cluster recover`, which test/broker/repair/doubtful-tail.test.ts covers.
      if (log.replicas > 1) return recorder.endAtLimit('an only replica is garbled during a move')
      if (!needsRepair(await log.check())) continue
      const key = `${log.topic.name}-${log.index}`
      const loss = await log.plan()
      recorder.trace(`log repair of ${key}: ${describeLoss(loss)}`)
      recorder.count('operator: garbled log repaired')
      for (const { from, to } of loss.lost)
        for (let offset = from; offset < to; offset++) recorder.gaps.add(`${key} ${offset}`)
      if (loss.markers.some(({ outcome }) => outcome === 'unknown'))
        recorder.endAtLimit('a repair aborts a transaction of unknown outcome')
      await log.apply()
    }
  }
}
