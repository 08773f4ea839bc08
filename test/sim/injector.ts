/**
 * Carries out the faults of a plan, several at once where they overlap, and brings every broker back
 * afterwards. A broker suffers one fault at a time: a fault that would hit it meanwhile is skipped. Only a full disk
 * leaves its broker open to a crash or a stop.
 */
import { partitionName } from '../../client/base/partition.ts'
import { Faulted } from '../../src/base/errors.ts'
import { DataFolderRefused } from '../../src/main.ts'
import type { Machine } from '../support/machine.ts'
import { type AttackTarget, faultsOfAttack } from './attack.ts'
import type { Cluster } from './cluster.ts'
import { type Context, sleep } from './context.ts'
import { DiskFaults } from './disk-faults.ts'
import { DiskReplacer } from './disk-replacement.ts'
import { Elections } from './elections.ts'
import type { Fault, PartitionRef, Shutdown } from './faults.ts'
import { FileRemover } from './file-removal.ts'
import { GarbledLogs } from './garbled-logs.ts'
import { makeCallsLate } from './hung-disks.ts'
import { Losses } from './life-cycle/losses.ts'
import { Operator } from './operator.ts'
import type { QuorumEvent } from './state-checker.ts'
import { switchTiering } from './tiering/switches.ts'
import { Upgrades } from './upgrades.ts'

type PendingAttack = Extract<Fault, { kind: 'attackAfterEvent' }>
type FaultOfNode = Exclude<Extract<Fault, { node: number }>, { kind: 'install' }>

/** A start may fail while the disk has a fault, or while other brokers are down. */
const retryMs = 300
/** An isolated leader must have stepped down after this many election timeouts. */
const timeoutsUntilStepDown = 3

export class Injector {
  readonly #context: Context
  readonly #cluster: Cluster
  readonly #operator: Operator
  readonly #disks: DiskFaults
  readonly #garbled: GarbledLogs
  readonly remover: FileRemover
  readonly replacer: DiskReplacer
  readonly upgrades: Upgrades
  readonly losses = new Losses()
  /** The brokers that suffer a fault. */
  readonly #busy = new Set<number>()
  /** The brokers whose disk is full. */
  readonly #full = new Set<number>()
  /** How often each broker was started or stopped: a start that is not the last one gives up. */
  readonly #attempts = new Map<number, number>()
  readonly #pendingAttacks: PendingAttack[] = []
  readonly #elections = new Elections()
  readonly #inProgress = new Set<Promise<void>>()
  /** Set when all faults are over: from then on every broker must start. */
  isHealed = false
  /** Set while an operator's mistake gives the cluster a reason to refuse a broker. */
  expectsRefusals = false

  constructor(context: Context, cluster: Cluster) {
    this.#context = context
    this.#cluster = cluster
    this.#operator = new Operator(context)
    this.#disks = new DiskFaults(context, this.#operator)
    this.#garbled = new GarbledLogs(context)
    this.remover = new FileRemover(context, cluster.stateChecker)
    this.upgrades = new Upgrades(context)
    this.replacer = new DiskReplacer({
      context,
      cluster,
      upgrades: this.upgrades,
      processes: this,
      disks: this.#disks,
      remover: this.remover,
    })
    if (context.plan.startsAtPreviousLevel)
      for (const machine of cluster.machines) this.upgrades.install(machine, 'previous')
    cluster.stateChecker.onEvent = (event) => this.#onQuorumEvent(event)
    cluster.onBrokerEvent = (machine, event) => {
      if (this.#garbled.note(machine, event))
        void sleep(context, 0).then(() => this.#restartForRepair(machine))
    }
  }

  /** Resolves when the last fault is over. @param delayMs by how much every fault is later than planned */
  async run(faults: readonly Fault[], delayMs: number): Promise<void> {
    for (const fault of faults) {
      const waitMs = fault.atMs + delayMs - this.#context.clock.monotonic()
      if (waitMs > 0) await sleep(this.#context, waitMs)
      if (this.#context.isStopping) break
      this.#begin(fault)
    }
    this.#pendingAttacks.length = 0
    while (this.#inProgress.size > 0) await Promise.all(this.#inProgress)
  }

  /** Ends the process of a broker. */
  async bringDown(machine: Machine, how: Shutdown): Promise<void> {
    this.#attempts.set(machine.nodeId, (this.#attempts.get(machine.nodeId) ?? 0) + 1)
    this.#disks.noteShutdown()
    this.#garbled.interrupt(machine)
    if (how === 'losePower') {
      this.#context.recorder.disrupt()
      machine.losePower()
    } else if (how === 'stop' && machine.isUp) {
      const timers = await machine.stop()
      if (timers > 0) this.#context.recorder.violate(`${timers} timers are left after a clean stop`)
    } else {
      if (this.#context.plan.brokers.length > 1) this.#context.recorder.disrupt()
      machine.kill()
    }
  }

  /** Starts a broker, and tries again until it serves or a later call starts or stops it. */
  async bringUp(machine: Machine): Promise<void> {
    const { nodeId } = machine
    const attempt = (this.#attempts.get(nodeId) ?? 0) + 1
    this.#attempts.set(nodeId, attempt)
    while (this.#attempts.get(nodeId) === attempt) {
      const isRepaired = !this.#garbled.awaitsRepair(machine) || (await this.#garbled.repair(machine))
      if (!isRepaired) await sleep(this.#context, retryMs)
      if (!isRepaired || this.#attempts.get(nodeId) !== attempt) continue
      const error = await machine.start()
      if (error === null) {
        this.remover.started(machine)
        return await this.#restartForRepair(machine)
      }
      this.#context.recorder.count('start failed')
      // Only the removal of files may damage a data directory so that the broker refuses it.
      const isRefused =
        error instanceof DataFolderRefused || (error instanceof Faulted && error.source === 'bytes')
      if (isRefused && this.remover.putBack(machine)) continue
      if (isRefused && this.#garbled.acceptLossOfMetadata(machine, error)) {
        await sleep(this.#context, retryMs)
        continue
      }
      if (isRefused && this.expectsRefusals) return
      if (isRefused || this.isHealed)
        this.#context.recorder.violate(`n${nodeId} does not start: ${String(error)}`)
      if (isRefused) return
      await sleep(this.#context, retryMs)
    }
  }

  /** Stops a broker that serves without a garbled log, so that its next start repairs that. */
  async #restartForRepair(machine: Machine): Promise<void> {
    if (!machine.isUp || !this.#garbled.awaitsRepair(machine)) return
    await this.bringDown(machine, 'stop')
    await this.bringUp(machine)
  }

  #begin(fault: Fault): void {
    const { recorder } = this.#context
    recorder.trace(`fault ${JSON.stringify(fault)}`)
    recorder.count(`fault ${fault.kind}`)
    if (fault.kind === 'attackAfterEvent') this.#pendingAttacks.push(fault)
    else this.#track(this.#execute(fault))
  }

  #track(work: Promise<void>): void {
    const tracked = work.finally(() => this.#inProgress.delete(tracked))
    this.#inProgress.add(tracked)
  }

  #onQuorumEvent(event: QuorumEvent): void {
    const { type, node, epoch, name } = event
    if (type === 'leaderElected') this.#elections.won(event)
    const index = this.#pendingAttacks.findIndex(
      ({ event: awaited = 'leaderElected', partition }) =>
        awaited === type && (partition === undefined || this.#quorumOf(partition) === name),
    )
    const [pending] = index < 0 ? [] : this.#pendingAttacks.splice(index, 1)
    if (pending === undefined) return
    this.#context.recorder.trace(`attack on n${node} after ${type} in epoch ${epoch} of ${name}`)
    const faults = this.#faultsOf(pending, event)
    const attack = async (): Promise<void> => {
      await sleep(this.#context, pending.afterMs)
      await Promise.all(faults.map((fault) => this.#execute(fault)))
    }
    this.#track(attack())
  }

  /** The name of the quorum of a partition; undefined before the topic exists. */
  #quorumOf(index: number): string | undefined {
    const { partitions, quorumNames } = this.#context
    const partition = partitions[index]
    return partition && quorumNames.get(partitionName(partition))
  }

  /** Resolves with '' when it is unknown. */
  async #findQuorum(ref: PartitionRef): Promise<string> {
    return (typeof ref === 'string' ? await this.#operator.quorumOf(ref) : this.#quorumOf(ref)) ?? ''
  }

  #faultsOf(
    { attack, forMs }: Pick<AttackTarget, 'attack' | 'forMs'>,
    { node, name, epoch, voters }: Omit<QuorumEvent, 'type'>,
  ): Fault[] {
    const predecessor = this.#cluster.stateChecker.leaderBefore(name, epoch)
    const { brokers } = this.#context.plan
    return faultsOfAttack({ attack, forMs, node, name, voters, predecessor, brokers })
  }

  async #execute(fault: Fault): Promise<void> {
    switch (fault.kind) {
      case 'losePowerOfAll':
        await this.#losePowerOfAll(fault.downMs)
        return
      case 'cut':
        await this.#cut(fault)
        return
      case 'swizzleClog':
        await this.#swizzleClog(fault)
        return
      case 'lateCalls':
        await makeCallsLate(this.#context, this.#cluster.machines, fault.forMs)
        return
      case 'resetConnections':
        this.#disks.noteReset()
        this.#cluster.net.resetSome(fault.probability)
        return
      case 'reassign':
        if (this.remover.breaksMajorityOf(fault.replicas) || this.replacer.mayBlock(fault.replicas)) return
        this.remover.reassigning({
          quorum: typeof fault.partition === 'number' ? this.#quorumOf(fault.partition) : undefined,
          voters: fault.replicas ?? [],
        })
        await this.#operator.reassign(fault.partition, fault.replicas)
        return
      case 'cancelReassignment':
        await this.#operator.reassign(fault.partition, null)
        return
      case 'loseReplica':
        await this.#loseReplica(fault)
        return
      case 'transferLeadership':
        await this.#operator.transferLeadership(fault.partition)
        return
      case 'disturbStore':
        await this.#cluster.store?.disturb(fault.brokers, fault.faults, fault.forMs)
        return
      case 'switchTiering':
        await switchTiering(this.#context, fault)
        return
      case 'install':
        await this.#install(fault)
        return
      case 'finalizeLevel':
        await this.upgrades.finalize()
        return
      case 'attackAfterEvent':
        return
      case 'attackLeader': {
        const leader = this.#cluster.stateChecker.leaderOf(await this.#findQuorum(fault.partition))
        if (leader === null) return
        await Promise.all(this.#faultsOf(fault, leader).map((one) => this.#execute(one)))
        return
      }
      default:
        // In a retention run a clock also jumps while its broker is down or paused.
        if (fault.kind === 'jumpClock' && this.#context.plan.retention !== undefined)
          return this.#cluster.machine(fault.node).jumpClock(fault.byMs)
        await this.#executeOn(this.#cluster.machine(fault.node), fault)
    }
  }

  async #loseReplica({
    atMs,
    partition,
    holder,
    what,
    downMs,
  }: Extract<Fault, { kind: 'loseReplica' }>): Promise<void> {
    const quorum = await this.#findQuorum(partition)
    const holders = this.#cluster.stateChecker.holdersOf(quorum)
    const node = holders[holder % holders.length]
    if (node === undefined || this.#full.has(node)) return
    const machine = this.#cluster.machine(node)
    await this.#exclusively(node, async () => {
      if (what === 'empty' || what === 'olderCopy') {
        this.losses.addDisk(node)
        return await this.replacer.replace(machine, {
          kind: 'wipeDisk',
          atMs,
          node,
          disk: what,
          forMs: downMs,
        })
      }
      this.losses.addReplica(quorum, node)
      await this.bringDown(machine, 'kill')
      this.remover.removeFrom(machine, quorum, what)
      await sleep(this.#context, downMs)
      void this.bringUp(machine)
    })
  }

  /** Unlike other faults it waits its turn, because the level can be finalized only after every restart. */
  async #install({ atMs, node, release, shutdown }: Extract<Fault, { kind: 'install' }>): Promise<void> {
    const machine = this.#cluster.machine(node)
    this.upgrades.install(machine, release)
    while (this.#busy.has(node)) await sleep(this.#context, 20)
    await this.#executeOn(machine, { kind: shutdown, atMs, node, downMs: 20 })
  }

  async #executeOn(machine: Machine, fault: FaultOfNode): Promise<void> {
    const { kind, node } = fault
    const isShutdown = kind === 'kill' || kind === 'losePower' || kind === 'stop'
    if (this.#full.has(node) && !isShutdown) return
    await this.#exclusively(
      node,
      () => this.#hurt(machine, fault),
      kind === 'fillDisk' ? this.#full : this.#busy,
    )
  }

  async #exclusively(node: number, hurt: () => Promise<void>, suffering = this.#busy): Promise<void> {
    if (this.#busy.has(node)) return
    suffering.add(node)
    try {
      await hurt()
    } finally {
      suffering.delete(node)
    }
  }

  async #hurt(machine: Machine, fault: FaultOfNode): Promise<void> {
    switch (fault.kind) {
      case 'kill':
      case 'losePower':
      case 'stop':
        await this.#restart(machine, fault.kind, fault.downMs)
        return
      case 'losePowerAt':
        await this.#disks.replaceOperation(
          machine,
          fault.operations,
          ({ kind }) => kind !== 'read',
          'powerOff',
        )
        await this.#restart(machine, 'losePower', fault.downMs)
        return
      case 'failSync':
        await this.#disks.replaceOperation(machine, 1, ({ kind }) => kind === 'sync', { code: 'EIO' })
        await sleep(this.#context, fault.restartMs)
        await this.#restart(machine, 'losePower', 10)
        return
      case 'fillDisk': // the broker must go on without a restart
        await this.#disks.fill(machine, fault)
        return
      case 'takeDescriptors':
        machine.takeDescriptors(fault.left)
        await sleep(this.#context, fault.forMs)
        machine.takeDescriptors(null)
        return
      case 'hangDisk': {
        const end = machine.hangDisk(fault.blockingShare)
        await sleep(this.#context, fault.forMs)
        end()
        return
      }
      case 'slowDisk':
        machine.syncMaxMs = fault.syncMaxMs
        await sleep(this.#context, fault.forMs)
        machine.syncMaxMs = this.#context.plan.syncMaxMs
        return
      case 'pause':
        await this.#pause(machine, fault.forMs)
        return
      case 'jumpClock':
        machine.jumpClock(fault.byMs)
        return
      case 'removeFiles':
        await this.bringDown(machine, fault.shutdown)
        if (!this.replacer.isRestoring) this.remover.remove(machine, fault)
        await sleep(this.#context, fault.downMs)
        void this.bringUp(machine)
        return
      case 'wipeDisk':
        await this.replacer.replace(machine, fault)
    }
  }

  async #restart(machine: Machine, how: Shutdown, downMs: number): Promise<void> {
    if (this.#full.has(machine.nodeId)) this.#context.recorder.count(`${how} on a full disk`)
    await this.bringDown(machine, how)
    await sleep(this.#context, downMs)
    // The start is not awaited, because it may need brokers that are still down.
    void this.bringUp(machine)
  }

  async #losePowerOfAll(downMs: number): Promise<void> {
    const machines = this.#cluster.machines.filter(({ nodeId }) => !this.#busy.has(nodeId))
    for (const { nodeId } of machines) this.#busy.add(nodeId)
    await Promise.all(machines.map((machine) => this.#restart(machine, 'losePower', downMs)))
    for (const { nodeId } of machines) this.#busy.delete(nodeId)
  }

  async #pause(machine: Machine, forMs: number): Promise<void> {
    if (!machine.isRunning) return
    this.#context.recorder.disrupt()
    machine.pause()
    await sleep(this.#context, forMs)
    machine.resume()
  }

  async #cut({ links, forMs, until }: Extract<Fault, { kind: 'cut' }>): Promise<void> {
    this.#context.recorder.disrupt()
    this.#cluster.cut(links)
    const stepDownMs = timeoutsUntilStepDown * this.#context.plan.electionTimeoutMs
    const isElected = until === undefined ? new Promise<never>(() => {}) : this.#elections.when(until)
    const pass = (ms: number): Promise<void> => Promise.race([sleep(this.#context, ms), isElected])
    await pass(Math.min(forMs, stepDownMs))
    if (forMs >= stepDownMs) {
      this.#checkStepDown(stepDownMs)
      await pass(forMs - stepDownMs)
    }
    this.#cluster.heal(links)
  }

  /** A broker that was isolated for so long must not lead a quorum of several voters any more. */
  #checkStepDown(stepDownMs: number): void {
    const { brokers } = this.#context.plan
    if (brokers.length === 1) return
    for (const node of brokers) {
      if (this.#cluster.isolatedForMs(node) < stepDownMs || this.#busy.has(node)) continue
      for (const name of this.#cluster.stateChecker.ledBy(node))
        this.#context.recorder.violate(`n${node} is isolated and still leads ${name}`)
    }
  }

  async #swizzleClog({ links, healed, everyMs }: Extract<Fault, { kind: 'swizzleClog' }>): Promise<void> {
    this.#context.recorder.disrupt()
    for (const link of links) {
      this.#cluster.cut([link])
      await sleep(this.#context, everyMs)
    }
    for (const link of healed) {
      this.#cluster.heal([link])
      await sleep(this.#context, everyMs)
    }
  }
}
