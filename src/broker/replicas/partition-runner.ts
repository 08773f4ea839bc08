/**
 * Performs the steps that next-step.ts returns for one partition on this broker, one at a time, and asks again after
 * each. It decides nothing, so a step that is interrupted or refused needs no cleanup: `nextStep` starts from the
 * current facts each time.
 */
import { assert } from '../../base/assert.ts'
import { DiskHung, Faulted, FileHeld, OutOfResources, Refused, UpgradeRequired } from '../../base/errors.ts'
import { brokerOf, incarnationOf } from '../../base/member.ts'
import type { Timer } from '../../io/world.ts'
import { SegmentDamaged } from '../../log/segment/segment.ts'
import { historyOf } from '../../machines/cluster/state.ts'
import { epochAfterRepair } from '../../raft/epochs.ts'
import { isVoter } from '../../raft/membership.ts'
import { Diverged } from '../../replica/diverged.ts'
import type { ForcedVoters } from '../../replica/force-voters.ts'
import { membershipsIn } from '../../replica/log-summary.ts'
import type { Replica } from '../../replica/replica.ts'
import type { DamageExtent, Partition } from '../partitions/partition.ts'
import { damageOf, ReplicaRepair } from '../repair/replica-repair.ts'
import { UnfinishedCopy } from '../upgrade/earlier-copies.ts'
import {
  canBeSpared,
  type Facts,
  isLocalStep,
  isStalled,
  type LocalReplica,
  type LocalStep,
  nextStep,
  noStall,
  type RemoteStep,
  recheckMs,
  type Stall,
  type Step,
  type UnusableReplica,
} from './next-step.ts'
import { PartitionFiles } from './partition-files.ts'
import { requiredByLog, requiredReplicas, urgentCopies } from './required-replicas.ts'
import type { RunnerContext } from './runner-context.ts'
import { type LogCopy, orphanOn, withoutLog } from './stranded-quorum.ts'

/** The pause after a refusal of the quorum or the controller, which usually lasts only until a commit. */
const refusalRetryMs = 100
/** How long a damaged leader waits for its successor. After that, clients wait for an election. */
const transferMs = 1000
const transferPollMs = 10

const adviceDuringMove =
  'Its reassignment can neither continue nor be cancelled without this replica ' +
  '(see "An only replica is lost during a move" in docs/recovery.md)'

const retiredReason =
  'its replica here was deleted by a reassignment that is missing from the restored metadata'

export class PartitionRunner {
  readonly topicId: string
  readonly index: number
  readonly files: PartitionFiles
  #reportedLost: readonly number[] = []
  #lostRevision = -1
  #stall = noStall
  /** The pause of a `wait` that polls. */
  #recheck: Timer | null = null
  readonly #context: RunnerContext
  /** The partition while its replica is open, even if that has failed since. */
  #partition: Partition | null = null
  #unusable: UnusableReplica | null = null
  /** The repair of the open replica, once that has met damaged batches. */
  #repair: ReplicaRepair | null = null
  /** The last fault that has stopped the replica. */
  #stoppedBy: Faulted | null = null
  /** The local steps in progress. */
  #working: Promise<void> | undefined
  /** The remote step in progress, or the pause after it. Local steps do not wait for it. */
  #request: RemoteStep | null = null
  /** Whether the replica takes the place of a lost one and does not vote yet. */
  #isReplacement = false
  /** Whether this runner has ended. If the partition returns to this broker, it gets a new runner. */
  #isGone = false
  /** The last fault of a local step, so that a repeated one is reported once. */
  #obstacle: Faulted | null = null
  /**
   * Whether the replica's failure to open for lack of resources, such as disk space, has been reported. Retries that
   * fail are then not reported again, until the replica has opened.
   */
  #isShortageReported = false

  constructor(context: RunnerContext, topicId: string, index: number) {
    this.topicId = topicId
    this.index = index
    this.#context = context
    this.files = new PartitionFiles(context, topicId, index)
  }

  /** The open replica, unless it is unusable. */
  get replica(): Replica | undefined {
    return this.#unusable === null ? this.#partition?.replica : undefined
  }

  /** Whether the replica is unusable and will be replaced without an operator's help. */
  get isRepairing(): boolean {
    return (
      this.#unusable !== null && ['setAside', 'standIn', 'reportLost'].includes(this.#stepFor(this.#unusable))
    )
  }

  /** Starts the next step after a possible change. Resolves when no local step is left; undefined without one. */
  run(): Promise<void> | undefined {
    if (this.#partition !== null) this.#requireMajority(this.#partition)
    if (this.#working !== undefined || this.#isGone || this.#context.scope.isCancelled) return this.#working
    const facts = this.#facts()
    const step = nextStep(facts)
    if (!isStalled(facts, step)) this.#endStall()
    // Cancel an outdated change of voters, which may be waiting for new replicas and would block the next step.
    if (this.#request?.type === 'changeVoters' && !isSame(step, this.#request) && this.#partition !== null)
      this.#context.remote.cancel(this.#partition.replica)
    if (isLocalStep(step)) {
      this.#working = this.#perform(step).then((mayContinue) => {
        this.#working = undefined
        return mayContinue ? this.run() : undefined
      })
    } else if (step.type !== 'wait') this.#send(step)
    else if (
      this.files.stored.length === 0 &&
      (this.files.orphans.length === 0 || this.files.topic === undefined)
    ) {
      this.#isGone = true
      this.#context.onGone(this)
    } else if (step.isPolling === true) {
      this.#recheck ??= this.#context.scope.setTimer(recheckMs, () => {
        this.#recheck = null
        this.#noteStall({ pauses: this.#stall.pauses + 1 })
        void this.run()
      })
    }
    return this.#working
  }

  /** Records another broker's report that its replica is lost. */
  memberLost(member: number): void {
    if (this.files.mayHaveBeenDroppedBy(member)) return
    this.#reportedLost = [
      ...this.#reportedLost.filter((other) => brokerOf(other) !== brokerOf(member)),
      member,
    ]
    void this.run()
  }

  /** Forgets a broker's loss reports when it reconnects, as it may have its files back, and checks the next step. */
  peerConnected(broker: number): void {
    this.#reportedLost = this.#reportedLost.filter((member) => brokerOf(member) !== broker)
    void this.run()
  }

  /** Opens a replica again that went offline because the disk was full, or because no descriptor was free. */
  retryAfterShortage(): Promise<void> | undefined {
    const { partitions } = this.#context
    if (
      this.#working !== undefined ||
      !(partitions.fault(this.topicId, this.index) instanceof OutOfResources)
    )
      return undefined
    return this.#betweenSteps(() => this.#close('close')).then(() => this.#working)
  }

  /** Describes this broker's logs of the partition; the placed one only if it is intact, retired or diverged. @throws Refused */
  copies(): Promise<LogCopy[]> {
    return this.#betweenSteps(async () => {
      const topic = this.files.topic
      if (this.#context.scope.isCancelled) throw new Refused('BROKER_NOT_AVAILABLE', 'it is stopping')
      if (topic === undefined) return []
      const copies: (LogCopy | null)[] = [(await this.files.newestOrphan())?.copy ?? null]
      if (this.#unusable?.state === 'retired') copies.push(withoutLog(this.#unusable.member))
      for (const member of this.files.leftovers)
        copies.push(await this.#context.opener.inspect(topic, this.index, member))
      const { replica } = this
      // Refuse rather than omit it: the caller would not miss a member that its metadata has lost.
      if (replica?.hasLeader === true)
        throw new Refused('ELECTION_NOT_NEEDED', `${this.files.name} has a leader`)
      // A diverged replica waits for the log of its leader, which may have been released since.
      if (replica?.isNonElectable === true && this.files.hasDiverged(replica.member))
        copies.push({ ...withoutLog(replica.member), mayVote: true })
      if (replica?.isNonElectable === false) {
        const { member, membership, mayBeVoter, log } = replica
        copies.push({
          ...membership,
          member,
          mayCampaign: mayBeVoter,
          mayVote: true,
          lastEpoch: log.lastEpoch,
          endPosition: log.endPosition,
        })
      }
      this.#noteStall({ isSurveyed: this.#facts().leader === undefined })
      return copies.filter((copy) => copy !== null)
    })
  }

  /** Runs `work` in place of a local step. */
  async #betweenSteps<T>(work: () => Promise<T>): Promise<T> {
    while (this.#working !== undefined) await this.#working
    const done = work()
    this.#working = Promise.allSettled([done]).then(() => {
      this.#working = undefined
      return this.run()
    })
    return await done
  }

  /** Flushes and closes the replica. To be called when the reconciler has stopped. */
  async close(): Promise<void> {
    if (this.#partition !== null) this.#context.partitions.remove(this.#partition)
    await this.#working
    await this.#close('close')
  }

  /** What would become of the replica in this state, apart from the inquiries of a stall. */
  #stepFor(replica: UnusableReplica): Step['type'] {
    return nextStep({ ...this.#facts(), replica, stall: noStall }).type
  }

  #facts(): Facts {
    const { nodeId, isAlive, leaders } = this.#context
    return {
      broker: nodeId,
      placement: this.files.placement,
      stored: this.files.stored,
      replica: this.#unusable ?? this.#openReplica(),
      reportedLost: this.#reportedLost,
      isAlive,
      leader: leaders.leaderOf(this.topicId, this.index),
      hasOrphan: this.files.orphans.length > 0,
      isRetired: (member) => this.files.isRetired(member),
      lostRevision: this.#lostRevision,
      stall: this.#stall,
    }
  }

  #requiredReplicas({ topic, replica }: Partition): number {
    const { log, membership } = replica
    const { revision } = membership
    const required = requiredReplicas(this.#context.image, topic, this.index, revision)
    if (revision <= historyOf(topic, this.index).revision || revision === this.#lostRevision) return required
    return Math.max(
      required,
      requiredByLog(membershipsIn(log.controlEntriesBetween(0, log.endPosition)), log.base.position > 0),
    )
  }

  /** Sets how many replicas an acknowledgement needs. A leader with too few voters adds the new replicas as observers. */
  #requireMajority(partition: Partition): void {
    const { topic, replica } = partition
    const required = this.#requiredReplicas(partition)
    replica.requireReplicas(required)
    if (!replica.isReady) return
    const copies = urgentCopies(historyOf(topic, this.index).members, replica.membership, required)
    if (copies.length > 0 || replica.observers.length > 0) replica.observe(copies)
  }

  #reportMissingMajority(partition: Partition): void {
    const message =
      `${partition.name} needs ${this.#requiredReplicas(partition)} in-sync replicas, and rejects acks=all until it has them. ` +
      'Its lost replicas are rebuilt without a throttle. If that does not finish, see "Writes during a repair" in docs/recovery.md'
    this.#context.onEvent({
      level: 'warn',
      event: 'partition.majority.missing',
      message,
      partition: partition.name,
    })
  }

  #noteStall(change: Partial<Stall>): void {
    this.#stall = { ...this.#stall, ...change }
  }

  #endStall(): void {
    this.#stall = noStall
    this.#recheck?.cancel()
    this.#recheck = null
  }

  /** Makes a copy the placed member's log, and that member the only voter. @throws Faulted */
  async #continueFrom({ member, copy, revision }: Extract<Step, { type: 'continueFrom' }>): Promise<void> {
    const { nodeId, clock, scope, onEvent } = this.#context
    const { files } = this
    const replica = this.#partition?.replica
    const source = copy.member === orphanOn(nodeId) ? await files.orphanWith(copy) : copy.member
    // Check again after the await: an operator may have removed the orphan, or a leader may have appeared.
    if (scope.isCancelled || source === undefined || replica?.hasLeader === true) return
    await this.#close('close')
    if (source !== member) await files.replace(member, source)
    const isEmpty = copy.endPosition === 0
    const outcome = isEmpty
      ? 'None of them had a copy, so its records are lost and it starts empty'
      : 'It continues from its newest copy, which is here, and its other replicas are rebuilt'
    const message = `${files.name} could elect no leader, because it had moved between the snapshots that its brokers were restored from. ${outcome}`
    onEvent({
      level: isEmpty ? 'error' : 'warn',
      event: 'partition.stranded',
      message,
      partition: files.name,
    })
    const epoch = epochAfterRepair(Math.max(replica?.epoch ?? 0, copy.lastEpoch), clock.now())
    await this.#open(member, { member, revision, epoch })
  }

  #reportStall(): void {
    this.#noteStall({ isReported: true })
    this.files.reportLeftovers()
    if (this.#unusable?.state !== 'retired') return
    const { dataDirectory, onEvent } = this.#context
    const message =
      `${this.files.name} is offline, because ${retiredReason}. Start all brokers and keep their orphans/ directories: ` +
      `it then continues from its newest copy. ${dataDirectory.acceptedLosses.advice(this.files.key)}`
    onEvent({ level: 'error', event: 'partition.offline', message, partition: this.files.name })
  }

  #openReplica(): LocalReplica | null {
    if (this.#partition === null) return null
    const { member, membership, isMembershipCommitted, isNonElectable, isReady } = this.#partition.replica
    const state = isNonElectable ? 'standingIn' : isReady ? 'leading' : 'following'
    return { state, member, membership, isCommitted: isMembershipCommitted }
  }

  /** Resolves with false when the disk has refused the step. */
  async #perform(step: LocalStep): Promise<boolean> {
    // The step may change the files, so what a survey has found, or is about to find, no longer holds.
    if (step.type !== 'reportStall') this.#noteStall({ surveyedAt: this.#stall.pauses, successor: null })
    try {
      if (step.type === 'open') await this.#open(step.member)
      else if (step.type === 'retire') this.#retire(step.member)
      else if (step.type === 'close') await this.#closeReleased(step.isInDoubt)
      else if (step.type === 'delete') await this.#delete(step.member)
      else if (step.type === 'setAside') await this.#setAside(step.member)
      else if (step.type === 'standIn') await this.#standIn(step.member)
      else if (step.type === 'dropLostVoter') await this.#dropLostVoter(step)
      else if (step.type === 'continueFrom') await this.#continueFrom(step)
      else this.#reportStall()
      this.#obstacle = null
      return true
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      this.#repairFailed(error)
      return false
    }
  }

  async #open(member: number, forced?: ForcedVoters): Promise<void> {
    const { nodeId, opener, partitions, listener } = this.#context
    const { files } = this
    const { topic } = files
    if (topic === undefined) return
    files.add(member)
    const isReopened = files.opened === member && forced === undefined
    files.opened = member
    const onDamaged = (fault: Faulted, extent: DamageExtent): void => {
      if (fault instanceof SegmentDamaged && this.#partition !== null)
        this.#repairOf(this.#partition).readFailed(fault, extent === 'replica')
      else if (extent === 'replica') this.#damaged(member, fault)
    }
    const partition = await opener
      .open({
        topic,
        index: this.index,
        member,
        forced,
        isOrphaned: files.isOrphaned(member),
        isReopened,
        onDamaged,
      })
      .catch((error: unknown) => {
        if (!(error instanceof Faulted)) throw error
        this.#failed(member, error)
        return null
      })
    if (partition === null) return
    this.#partition = partition
    this.#isShortageReported = false
    const { replica } = partition
    this.#requireMajority(partition)
    const wasPlacedHere = topic.reassignments.get(this.index)?.from.includes(nodeId) === true
    this.#isReplacement = wasPlacedHere && incarnationOf(member) > replica.membership.revision
    // The listener runs after every commit, so it asks for the next step only when one of these values has changed.
    let { membership, isMembershipCommitted, isNonElectable, isReady, role } = replica
    let lackedReplicas = false
    replica.onChange(() => {
      if (replica.lacksReplicas && !lackedReplicas) this.#reportMissingMajority(partition)
      lackedReplicas = replica.lacksReplicas
      if (replica.fault !== null && !partition.isClosed) this.#replicaFailed(partition, replica.fault)
      const isSameRole = role === replica.role && isReady === replica.isReady
      const isUnpublished = replica.isServing && partition.publishedEpoch !== replica.epoch
      role = replica.role
      if (!isSameRole || isUnpublished) listener.partitionChanged(partition)
      const isSameQuorum =
        membership === replica.membership && isMembershipCommitted === replica.isMembershipCommitted
      if (isSameQuorum && isNonElectable === replica.isNonElectable && isReady === replica.isReady) return
      ;({ membership, isMembershipCommitted, isNonElectable, isReady } = replica)
      if (this.#isReplacement && isVoter(membership, member)) this.#repaired()
      void this.run()
    })
    if (replica.log.damage.length > 0) replica.maintenance.onCorruption(damageOf(replica.log))
    if (replica.maintenance.needsRepair || replica.log.lacksProducerStates) this.#repairOf(partition).start()
    // Without its producer states, the replica takes part in its quorum, but is offline for everything else.
    if (replica.log.lacksProducerStates)
      return partitions.setFault(this.topicId, this.index, damageOf(replica.log))
    partitions.add(partition)
    listener.partitionChanged(partition)
    await opener.startMachine(partition)
  }

  /** @throws Faulted */
  #retire(member: number): void {
    // The fact also holds while the directory cannot be read, which is a fault of the disk and may pass.
    if (this.#context.dataDirectory.hasFiles(this.files.directoryOf(member))) return
    this.files.add(member)
    this.#unusable = { state: 'retired', member }
    this.#context.partitions.setFault(this.topicId, this.index, new Faulted('bytes', retiredReason))
    this.#context.listener.partitionOffline(this.topicId, this.index)
  }

  #repairOf(partition: Partition): ReplicaRepair {
    this.#repair ??= new ReplicaRepair(this.#context, partition, {
      canBeSpared: (isOpenOn) => {
        const facts = this.#facts()
        const isAlive = (broker: number): boolean => facts.isAlive(broker) && isOpenOn(broker)
        return canBeSpared({ ...facts, isAlive }, this.#requiredReplicas(partition))
      },
      replace: (fault) => this.#damaged(partition.replica.member, fault),
      reopen: () => this.#reopen(partition),
    })
    return this.#repair
  }

  /** Closes the replica, which the next step opens again. */
  #reopen(partition: Partition): void {
    void this.#betweenSteps(async () => {
      if (this.#partition === partition && this.#unusable === null) await this.#close('close')
    })
  }

  /**
   * A truncation that meets a damaged batch stops the log. Recovery turns that batch into a hole, so the replica is opened
   * again and keeps its vote. It is given up only if the same damage stops it a second time.
   */
  #replicaFailed(partition: Partition, fault: Faulted): void {
    if (fault === this.#stoppedBy) return
    const isNewDamage = fault instanceof SegmentDamaged && fault.message !== this.#stoppedBy?.message
    this.#stoppedBy = fault
    if (isNewDamage) this.#reopen(partition)
    else this.#failed(partition.replica.member, fault)
  }

  /** Sets the replica aside, unless it is the only copy. */
  #damaged(member: number, fault: Faulted): void {
    const damaged = { state: 'damaged', member } as const
    if (this.#unusable !== null || this.#stepFor(damaged) !== 'setAside') return
    this.#unusable = damaged
    this.#context.partitions.setFault(this.topicId, this.index, fault)
    void this.run()
  }

  #failed(member: number, fault: Faulted): void {
    const { dataDirectory, partitions, listener, onEvent } = this.#context
    if (this.#unusable !== null) return
    const isDamaged = fault.source === 'bytes'
    this.#unusable = { state: stateAfter(fault), member }
    partitions.setFault(this.topicId, this.index, fault)
    listener.partitionOffline(this.topicId, this.index)
    const next = this.#stepFor(this.#unusable)
    const isReplaced =
      fault instanceof Diverged || next === 'setAside' || (fault instanceof UnfinishedCopy && next !== 'wait')
    const isRepeated = this.#isShortageReported && fault instanceof OutOfResources
    this.#isShortageReported = fault instanceof OutOfResources
    if (!isReplaced && !isRepeated) {
      const path = dataDirectory.partitionDirectory(this.files.directoryOf(member))
      const isMoving = (this.files.placement?.members.length ?? 1) > 1
      const lastResort = isMoving ? adviceDuringMove : dataDirectory.acceptedLosses.advice(this.files.key)
      const alternative = isDamaged ? `. ${lastResort}` : ''
      const message = `${this.files.name} is offline${remedyFor(fault, path)}: ${fault.description}${alternative}`
      onEvent({
        level: 'error',
        event: 'partition.offline',
        message,
        partition: this.files.name,
        folder: path,
      })
    }
    void this.run()
  }

  #repaired(): void {
    this.#isReplacement = false
    const message = `${this.files.name} is repaired: its replica here has the whole log and votes again`
    this.#context.onEvent({ level: 'info', event: 'partition.repaired', message, partition: this.files.name })
  }

  async #closeReplica(how: 'close' | 'discard'): Promise<void> {
    const partition = this.#partition
    if (partition === null) return
    this.#partition = null
    this.#repair = null
    this.#context.listener.partitionClosing(partition)
    this.#context.partitions.remove(partition)
    await this.#context.opener.close(partition, how)
  }

  /** Closes the replica, and forgets what was wrong with it. */
  async #close(how: 'close' | 'discard'): Promise<void> {
    await this.#closeReplica(how)
    this.#unusable = null
    this.#context.partitions.setFault(this.topicId, this.index, null)
  }

  async #closeReleased(isInDoubt: boolean): Promise<void> {
    if (isInDoubt) this.files.opened = -1
    // Close cleanly if the files are kept for a while, as those of a member that is being replaced are too.
    const isBeingReplaced = this.files.placement?.reassignment?.from.includes(this.#context.nodeId) === true
    await this.#close(isInDoubt || isBeingReplaced ? 'close' : 'discard')
    this.#context.listener.partitionClosed(this.topicId, this.index)
  }

  async #delete(member: number): Promise<void> {
    assert(this.#partition?.replica.member !== member, `${this.files.name}: a deleted member is closed`)
    await this.files.delete(member)
  }

  /** @throws Faulted */
  async #setAside(member: number): Promise<void> {
    const { dataDirectory, clock, partitions, listener, onEvent } = this.#context
    const directoryName = this.files.directoryOf(member)
    await this.#transferLeadership()
    await this.#closeReplica('close')
    listener.partitionOffline(this.topicId, this.index)
    await this.#context.replicas.restoreTail(directoryName)
    const path = await dataDirectory.quarantine(directoryName, clock.now())
    this.#unusable = { state: 'lost', member }
    onEvent({
      // Log at debug level after a disk replacement, because the event disk.replaced covers all replicas.
      level: dataDirectory.standings.of(directoryName).kind === 'outdated' ? 'debug' : 'error',
      event: 'partition.quarantined',
      message:
        `${this.files.name} is damaged or incomplete here: ${partitions.fault(this.topicId, this.index)?.description}. ` +
        `Any remaining files are kept in ${path}. The replica is restored automatically as soon as a majority of the ` +
        'replicas is intact and running, or the other one of two. Act only if that cannot happen. ' +
        dataDirectory.acceptedLosses.advice(this.files.key),
      partition: this.files.name,
      path,
    })
  }

  /** Exchanges the files of a diverged replica for those of a stand-in, which the next step opens. @throws Faulted */
  async #standIn(member: number): Promise<void> {
    const { partitions, replicas } = this.#context
    const fault = partitions.fault(this.topicId, this.index)
    assert(fault instanceof Diverged, 'a diverged replica keeps its fault')
    await this.#closeReplica('close')
    await replicas.setAsideDiverged({ name: this.files.key, title: this.files.name, member }, fault)
    await this.#close('close')
  }

  async #transferLeadership(): Promise<void> {
    const { clock, scope } = this.#context
    const replica = this.#partition?.replica
    if (replica?.handOver.leaveFor({ reason: 'quarantined' }) !== true) return
    const endMs = clock.monotonic() + transferMs
    await scope.retry(transferPollMs, () => !replica.isReady || clock.monotonic() >= endMs)
  }

  async #dropLostVoter({
    member,
    membership,
    intact,
  }: Extract<Step, { type: 'dropLostVoter' }>): Promise<void> {
    const replica = this.#partition?.replica
    assert(replica !== undefined, 'the replica that drops a lost voter is open')
    await this.#close('close')
    // Force the voters only if the membership is unchanged: the replica followed its leader until it was closed.
    if (replica.membership === membership)
      await this.#open(member, { member, intact, revision: membership.revision, epoch: replica.nextEpoch() })
  }

  /** Retries the step after a shortage, which is temporary. After any other fault it waits for the next start. */
  #repairFailed(fault: Faulted): void {
    const { scope, onEvent } = this.#context
    const isShortage = fault instanceof OutOfResources
    if (isShortage) scope.setTimer(recheckMs, () => void this.run())
    const isReported = this.#obstacle !== null && this.#obstacle instanceof OutOfResources === isShortage
    this.#obstacle = fault
    if (isReported) return
    const partition = this.files.name
    if (isShortage) {
      const when =
        fault instanceof DiskHung ? 'the disk responds' : 'disk space and file descriptors are free'
      const message = `${partition} is offline here; its repair continues when ${when}: ${fault.message}`
      onEvent({ level: 'warn', event: 'partition.repair.waiting', message, partition })
    } else {
      const message = `${partition} stays offline here until this broker is restarted, because its repair failed: ${fault.message}`
      onEvent({ level: 'error', event: 'partition.repair.failed', message, partition })
    }
  }

  #send(step: RemoteStep): void {
    if (this.#request !== null) return
    this.#request = step
    void this.#attempt(step).then(() => {
      this.#request = null
      return this.run()
    })
  }

  /** Performs a remote step, and pauses if it is still due after that. */
  async #attempt(step: RemoteStep): Promise<void> {
    const { remote, scope, onEvent } = this.#context
    const topic = this.files.topic
    assert(topic !== undefined, 'a remote step is for a topic that exists')
    const isDue = (): boolean => isSame(nextStep(this.#facts()), step)
    const subject = { topic, index: this.index, replica: this.#partition?.replica, isDue }
    const isInquiry = step.type === 'confirmRevision' || step.type === 'survey'
    let successor: Stall['successor'] = null
    try {
      if (step.type === 'survey') successor = await remote.survey(subject)
      else if (step.type !== 'confirmRevision') await remote.perform(step, subject)
      else if (await remote.isLost(step.revision, subject)) this.#lostRevision = step.revision
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      const message = `the reassignment of ${this.files.name} is delayed and will be retried: ${error.message}`
      if (!isInquiry)
        onEvent({ level: 'debug', event: 'partition.move.waits', message, partition: this.files.name })
      if (['replace', 'changeVoters', 'finish'].includes(step.type) && isDue())
        return await scope.sleep(refusalRetryMs)
    }
    if (!isDue()) return
    if (step.type === 'survey' || step.type === 'joinPlacement')
      return this.#noteStall({ surveyedAt: this.#stall.pauses, successor })
    await scope.sleep(recheckMs)
    this.#noteStall({ pauses: this.#stall.pauses + 1 })
  }
}

const isSame = (a: Step, b: Step): boolean => JSON.stringify(a) === JSON.stringify(b)

function stateAfter(fault: Faulted): UnusableReplica['state'] {
  if (fault instanceof Diverged) return 'diverged'
  if (fault instanceof UnfinishedCopy) return 'lost'
  return fault.source === 'bytes' ? 'damaged' : 'failed'
}

function remedyFor(fault: Faulted, directory: string): string {
  if (fault instanceof FileHeld) return ', and is reopened automatically when its files are released'
  if (fault instanceof DiskHung) return ', and is reopened automatically when the disk responds'
  if (fault instanceof OutOfResources) return ', and is reopened automatically when there is disk space'
  if (fault instanceof UpgradeRequired) return '; its data is intact'
  return ` until its disk or its directory ${directory} is repaired and the broker restarted`
}
