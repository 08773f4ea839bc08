/** All machines of a run and the network between them. */

import type { BrokerEvent } from '../../src/base/event.ts'
import type { SeededRandom } from '../../src/testkit/world/seeded-random.ts'
import { SimNet } from '../../src/testkit/world/sim-net.ts'
import { quickPath } from '../../src/testkit/world/sim-path.ts'
import type { VirtualClock } from '../../src/testkit/world/virtual-clock.ts'
import { firstIdOf } from '../../src/tools/supervisor/layout.ts'
import { hostOf, type Machine, type MachineOptions } from '../support/machine.ts'
import { Machines } from '../support/simulated-cluster.ts'
import { lateCleanerBackoffMs } from './damage/configs.ts'
import type { Link } from './faults.ts'
import { settingsFor } from './features.ts'
import type { Plan } from './plan.ts'
import { rackSettings } from './racks.ts'
import type { Recorder } from './recorder.ts'
import { isRestoreAlarm, mayHaveLostHistory } from './restore-alarms.ts'
import type { StateChecker } from './state-checker.ts'
import { Store } from './tiering/store.ts'
import { deliveryTimeoutMs } from './workloads/producers.ts'

export const cloneHostOf = (nodeId: number): string => `clone-${nodeId}`

export class Cluster extends Machines<VirtualClock> {
  readonly stateChecker: StateChecker
  readonly store: Store | undefined
  /** Receives the events of the brokers, but not those of their clones. */
  onBrokerEvent: (machine: Machine, event: BrokerEvent) => void = () => {}
  readonly #plan: Plan
  readonly #recorder: Recorder
  #hasClones = false
  /**
   * For each link that is cut: since when, and by how many faults. It is healed when all of them are over.
   */
  readonly #cuts = new Map<string, { readonly sinceMs: number; faults: number }>()

  constructor(
    plan: Plan,
    clock: VirtualClock,
    random: SeededRandom,
    recorder: Recorder,
    stateChecker: StateChecker,
  ) {
    super(clock, new SimNet({ clock, random: random.fork('net'), shape: plan.net }), random)
    this.stateChecker = stateChecker
    this.store = plan.tiering && new Store(plan.tiering, clock, random.fork('store'), stateChecker.manifests)
    this.#plan = plan
    this.#recorder = recorder
    for (const nodeId of plan.brokers) this.machine(nodeId).syncMaxMs = plan.syncMaxMs
  }

  /** Every broker has the deadline for its disk, and with it grouped writes, unless it would lack them in reality. */
  protected override newMachine(nodeId: number, name: string, changes?: Partial<MachineOptions>): Machine {
    const machine = super.newMachine(nodeId, name, changes)
    machine.canHang = !machine.isWindows
    return machine
  }

  protected optionsOf(nodeId: number): Omit<MachineOptions, 'nodeId' | 'clock' | 'net' | 'random'> {
    const [{ clock, stateChecker }, plan, recorder] = [this, this.#plan, this.#recorder]
    const removesFiles = plan.faults.some(({ kind }) => kind === 'removeFiles')
    return {
      voters: plan.voters,
      objectStore: this.store?.of(nodeId),
      settings: {
        ...plan.settings,
        ...settingsFor(plan),
        ...rackSettings(plan, nodeId),
        ...(plan.damageWaves?.lateCleaners.includes(nodeId) && {
          'log.cleaner.backoff.ms': lateCleanerBackoffMs,
        }),
        'lograft.host': plan.accident?.hasHosts
          ? `host-${firstIdOf(nodeId)}`
          : (plan.balancer?.hosts[nodeId - 1] ?? ''),
      },
      onEvent: (event) => {
        recorder.trace(`n${nodeId} ${event.level} ${event.event} ${event.message}`)
        this.onBrokerEvent(this.machine(nodeId), event)
        if (
          plan.accident !== undefined ||
          ['broker.degraded', 'log.waiting', 'partition.offline'].includes(event.event)
        )
          this.events.push({ ...event, node: nodeId })
        if (['broker.degraded', 'broker.interrupted', 'disk.low'].includes(event.event))
          recorder.count(event.event)
        if (event.event === 'broker.failed' && event.message.includes('the disk does not respond'))
          recorder.violate(`n${nodeId} ${event.message}`)
        if (event.event === 'disk.rollback.accepted' && plan.isLifeCycle === true)
          stateChecker.acceptedRollbacks.add(nodeId)
        // The broker has survived an exception, which is a bug all the same.
        if (typeof event.stack === 'string') recorder.violate(`uncaught: ${event.stack}`)
        if (isRestoreAlarm(event) && !mayHaveLostHistory(plan, stateChecker, recorder, event))
          recorder.violate(`false alarm: n${nodeId} ${event.event} ${event.message}`)
        // A repair would hide that the broker itself has left a log without its image.
        if (!removesFiles && event.event === 'machine.failed' && event.message.includes('bytes: load '))
          recorder.violate(`n${nodeId} ${event.message}`)
        if (/^balancer\.(move|controller)/.test(event.event))
          recorder.count(`${event.event} ${event.reason ?? ''}`)
        if (event.code === 'INVALID_TIMESTAMP' || event.code === 'POLICY_VIOLATION')
          recorder.refusedForGood.add(String(event.partition))
        // A broker that has forgotten a producer accepts its retries in any order.
        const isInOrder = clock.monotonic() < deliveryTimeoutMs && plan.expiry.producerMs === null
        if (isInOrder && !stateChecker.isRolledBack && isWrongGap(event, recorder))
          recorder.violate(event.message)
      },
      onStateChange: (what) => recorder.trace(what),
      onDurable: (file, from, to) => stateChecker.disks.synced(nodeId, file, from, to),
      onProcessEnd: () => stateChecker.processEnded(nodeId),
      onUndeclaredFile: (path) => recorder.violate(`${path} is not declared in src/broker/storage/layout.ts`),
    }
  }

  /** Returns a further machine for this broker, whose replicas the state checker does not watch. */
  cloneOf(nodeId: number): Machine {
    const [host, recorder] = [cloneHostOf(nodeId), this.#recorder]
    const clone = this.newMachine(nodeId, host, {
      host,
      onEvent: ({ level, event, message, stack }) => {
        recorder.trace(`${host} ${level} ${event} ${message}`)
        if (typeof stack === 'string') recorder.violate(`uncaught: ${stack}`)
      },
      onStateChange: (what) => recorder.trace(`the clone of ${what}`),
      onProcessEnd() {},
    })
    this.stateChecker.ignoredDirectories.push(clone.dataDir)
    this.#hasClones = true
    return clone
  }

  cut(links: readonly Link[]): void {
    for (const link of links) {
      const [from, to] = link
      const known = this.#cuts.get(link.join())
      if (known !== undefined) known.faults++
      else {
        this.#cuts.set(link.join(), { sinceMs: this.clock.monotonic(), faults: 1 })
        this.net.cut(hostOf(from), hostOf(to))
      }
    }
  }

  heal(links: readonly Link[]): void {
    for (const link of links) {
      const [from, to] = link
      const known = this.#cuts.get(link.join())
      if (known === undefined || --known.faults > 0) continue
      this.#cuts.delete(link.join())
      this.net.heal(hostOf(from), hostOf(to))
    }
  }

  /**
   * Returns for how long, in ms, nothing has passed between this broker and any other while it ran; 0 when it is
   * not isolated.
   */
  isolatedForMs(nodeId: number): number {
    // No fault cuts the links of a clone, which may have taken the place of its original in a majority.
    if (this.#hasClones) return 0
    const nowMs = this.clock.monotonic()
    return Math.min(
      nowMs - this.machine(nodeId).resumedMs,
      ...this.linksOf(nodeId).map((link) => nowMs - (this.#cuts.get(link.join())?.sinceMs ?? nowMs)),
    )
  }

  /** Returns the links from and to all other brokers. Clients still reach an isolated broker. */
  linksOf(nodeId: number): Link[] {
    return this.machines
      .filter((machine) => machine.nodeId !== nodeId)
      .flatMap((machine): Link[] => [
        [nodeId, machine.nodeId],
        [machine.nodeId, nodeId],
      ])
  }

  /** Heals all links and makes the network fast. */
  healNet(): void {
    this.net.healAll()
    this.#cuts.clear()
    this.net.shapeAll(quickPath)
  }
}

/**
 * All producers send in order, so until one gives up a batch, a leader lacks only what was refused or lost
 * before its commit. Then the batches behind it must be refused as that one was, because some clients begin a new epoch after
 * this error and store again what was in doubt.
 */
function isWrongGap({ event, partition }: BrokerEvent, { unsynced, refusedForGood }: Recorder): boolean {
  const name = String(partition)
  return event === 'produce.sequence.missing' && !unsynced.has(name) && !refusedForGood.has(name)
}
