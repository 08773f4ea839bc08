/**
 * Performs the steps that next-step.ts returns for one partition on this broker, one at a time, and asks again after
 * each. It decides nothing, so a step that is interrupted or refused needs no cleanup: `nextStep` starts from the
 * current facts each time.
 */
import { assert } from '../../base/assert.ts'
import { Faulted, OutOfResources, Refused, UpgradeRequired } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { brokerOf, formatMember, incarnationOf, memberOn } from '../../base/member.ts'
import type { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import { epochAfterRepair } from '../../log/recovery/forced-epochs.ts'
import { isEnabled } from '../../machines/cluster/features.ts'
import { type ClusterState, type Placement, placementOf, type Topic } from '../../machines/cluster/state.ts'
import { isVoter } from '../../raft/membership.ts'
import { mayHaveSkipped } from '../../raft/restores.ts'
import { Diverged } from '../../replica/diverged.ts'
import type { ForcedVoters } from '../../replica/force-voters.ts'
import type { Leaders } from '../cluster/leaders.ts'
import type { HostedPartitions } from '../partitions/hosted-partitions.ts'
import type { Partition } from '../partitions/partition.ts'
import { directoryOf, keyOf } from '../partitions/partition-table.ts'
import type { DataDirectory, Orphan } from '../storage/data-directory.ts'
import { UnfinishedCopy } from './earlier-copies.ts'
import type { LocalReplicas } from './local-replicas.ts'
import {
  type AwaitedFact,
  awaited,
  type Facts,
  isLocalStep,
  type LocalReplica,
  type LocalStep,
  nextStep,
  type RemoteStep,
  type Step,
  type UnusableReplica,
} from './next-step.ts'
import type { PartitionOpener } from './partition-opener.ts'
import type { ReleasedReplicas } from './released-replicas.ts'
import type { RemoteSteps } from './remote-steps.ts'
import type { ReplicaDirectories } from './replica-directories.ts'
import { compareLogs, type LogCopy, orphanOn, type StrandedQuorums, withoutLog } from './stranded-quorum.ts'

/** What all runners of a broker share. */
export interface RunnerContext {
  readonly nodeId: number
  readonly clock: Clock
  readonly image: Readonly<ClusterState>
  readonly dataDirectory: DataDirectory
  readonly partitions: HostedPartitions
  readonly replicas: Pick<LocalReplicas, 'setAsideDiverged' | 'replayWal' | 'reserveSpaceFor'>
  readonly opener: PartitionOpener
  readonly directories: ReplicaDirectories
  readonly released: ReleasedReplicas
  readonly remote: RemoteSteps
  readonly stranded: StrandedQuorums
  /** Cancelled when the broker stops. */
  readonly scope: TaskScope
  readonly listener: PartitionListener
  readonly isAlive: (broker: number) => boolean
  readonly leaders: Pick<Leaders, 'leaderOf' | 'of'>
  /** See `Commands.catchUp`. */
  readonly catchUp: () => Promise<void>
  /** Called when nothing of the partition is left on this broker. */
  readonly onGone: (runner: PartitionRunner) => void
  readonly onEvent: (event: BrokerEvent) => void
}

export interface PartitionListener {
  /** The replica of a partition has been opened, or has changed; see `Replica.onChange`. */
  partitionChanged(partition: Partition): void
  /** The replica could not be opened, has failed, or is about to be set aside. */
  partitionOffline(topicId: string, index: number): void
  /** The replica is about to be closed, for any reason. */
  partitionClosing(partition: Partition): void
  /** The partition has been moved away or deleted. */
  partitionClosed(topicId: string, index: number): void
}

/** The pause before a step is repeated; an election takes about as long. */
const retryMs = 500
/** The pause after a refusal of the quorum or the controller, which usually lasts only until a commit. */
const refusalRetryMs = 100
/** How long a damaged leader waits for its successor. After that, clients wait for an election. */
const transferMs = 1000
const transferPollMs = 10
/** Released files that are kept for lack of a leader are reported after this many polls, which are `retryMs` apart. */
const leftoverRounds = 30
/** The number of polls between two checks for a stranded quorum. */
const strandedRounds = 6

const adviceDuringMove =
  'Its reassignment can neither continue nor be cancelled without this replica ' +
  '(see "An only replica is lost during a move" in docs/recovery.md)'

const retiredReason = 'its replica here was given up in a move that the restored metadata does not know'

export class PartitionRunner {
  /** See `Facts`. */
  stored: readonly number[] = []
  /** The copies of the partition that were in `orphans/` at the start. */
  orphans: readonly Orphan[] = []
  #reportedLost: readonly number[] = []
  #lostRevision = -1
  #isSurveyed = false
  /** The released members that may have records which the partition has lost. They are set aside, not deleted. */
  #keptLeftovers: readonly number[] = []
  /** The member that was opened last, and so has been compared with its leader. */
  #opened = -1
  /** Whether `#watch` is running. */
  #isWatching = false
  readonly #context: RunnerContext
  /** The partition while its replica is open, even if that has failed since. */
  #partition: Partition | null = null
  #unusable: UnusableReplica | null = null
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

  constructor(
    context: RunnerContext,
    readonly topicId: string,
    readonly index: number,
  ) {
    this.#context = context
  }

  /** Whether the replica is unusable and will be replaced without an operator's help. */
  get isRepairing(): boolean {
    return this.#unusable !== null && ['setAside', 'standIn', 'reportLost'].includes(this.#next().type)
  }

  /** Starts the next step after a possible change. Resolves when no local step is left; undefined without one. */
  run(): Promise<void> | undefined {
    if (this.#working !== undefined || this.#isGone || this.#context.scope.isCancelled) return this.#working
    const step = this.#next()
    // Cancel an outdated change of voters, which may be waiting for new replicas and would block the next step.
    if (this.#request?.type === 'changeVoters' && !isSame(step, this.#request) && this.#partition !== null)
      this.#context.remote.cancel(this.#partition.replica)
    if (isLocalStep(step)) {
      this.#working = this.#perform(step).then((mayContinue) => {
        this.#working = undefined
        return mayContinue ? this.run() : undefined
      })
    } else if (step.type !== 'wait') this.#send(step)
    else if (this.stored.length === 0 && (this.orphans.length === 0 || this.#topic === undefined)) {
      this.#isGone = true
      this.#context.onGone(this)
    }
    if (!this.#isWatching && this.#awaited !== null) void this.#watch()
    return this.#working
  }

  /** Records another broker's report that its replica is lost. */
  memberLost(member: number): void {
    if (this.#mayHaveBeenDroppedBy(member)) return
    this.#reportedLost = [
      ...this.#reportedLost.filter((other) => brokerOf(other) !== brokerOf(member)),
      member,
    ]
    void this.run()
  }

  /**
   * Whether the lost `member` may have continued alone while this disk was unmounted, and may yet return with those records.
   * The replica here must then not drop it in turn. The loss is reported again until the member is replaced.
   */
  #mayHaveBeenDroppedBy(member: number): boolean {
    const { nodeId, dataDirectory, image } = this.#context
    const own = memberOn(this.#placement?.members ?? [], nodeId)
    if (own === undefined || !dataDirectory.returned.has(this.#directoryOf(own))) return false
    const disowned = image.brokers.get(brokerOf(member))?.disowned ?? []
    return !disowned.some(
      ({ topicId, index, incarnation }) =>
        index === this.index && topicId === this.topicId && incarnation === incarnationOf(member),
    )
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

  /** Describes this broker's logs of the partition; the placed one only if it is intact or retired. @throws Refused */
  copies(): Promise<LogCopy[]> {
    return this.#betweenSteps(async () => {
      const topic = this.#topic
      if (this.#context.scope.isCancelled) throw new Refused('BROKER_NOT_AVAILABLE', 'it is stopping')
      if (topic === undefined) return []
      const copies: (LogCopy | null)[] = [(await this.#newestOrphan())?.copy ?? null]
      if (this.#unusable?.state === 'retired') copies.push(withoutLog(this.#unusable.member))
      for (const member of this.#leftovers)
        copies.push(await this.#context.opener.inspect(topic, this.index, member))
      const replica = this.#unusable === null ? this.#partition?.replica : undefined
      // Refuse rather than omit it: the caller would not miss a member that its metadata has lost.
      if (replica !== undefined && replica.leaderId !== -1)
        throw new Refused('ELECTION_NOT_NEEDED', `${this.#name} has a leader`)
      if (replica !== undefined && !replica.isStandIn) {
        const { member, membership, isMembershipCommitted, log } = replica
        const mayCampaign = isVoter(membership, member) || !isMembershipCommitted
        copies.push({
          ...membership,
          member,
          mayCampaign,
          mayVote: true,
          lastEpoch: log.lastEpoch,
          endPosition: log.endPosition,
        })
      }
      this.#isSurveyed = this.#facts().isLeaderless === true
      return copies.filter((copy) => copy !== null)
    })
  }

  /** @throws Refused */
  async #newestOrphan(): Promise<(Orphan & { readonly copy: LogCopy }) | undefined> {
    const { nodeId, opener, dataDirectory } = this.#context
    const topic = this.#topic
    const intact = []
    for (const orphan of this.orphans) {
      if (topic === undefined || !dataDirectory.hasOrphan(orphan)) continue
      const copy = await opener.inspect(topic, this.index, orphanOn(nodeId), orphan.path)
      if (copy !== null) intact.push({ ...orphan, copy })
    }
    return intact.sort((a, b) => compareLogs(a.copy, b.copy)).at(-1)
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

  get #topic(): Topic | undefined {
    return this.#context.image.topics.byId(this.topicId)
  }

  get #placement(): Placement | null {
    const topic = this.#topic
    return topic === undefined ? null : placementOf(topic, this.index)
  }

  get #key(): string {
    return keyOf(this.topicId, this.index)
  }

  /** The partition's name for messages: '<topic name>-<index>'. */
  get #name(): string {
    return `${this.#topic?.name ?? this.topicId}-${this.index}`
  }

  #next(): Step {
    return nextStep(this.#facts())
  }

  get #awaited(): AwaitedFact | null {
    return awaited(this.#facts())
  }

  #facts(): Facts {
    const { nodeId, image, isAlive, leaders } = this.#context
    const leader = leaders.leaderOf(this.topicId, this.index)
    return {
      broker: nodeId,
      placement: this.#placement,
      stored: this.stored,
      replica: this.#unusable ?? this.#openReplica(),
      reportedLost: this.#reportedLost,
      isAlive,
      hasIncarnations: isEnabled(image, 'incarnations'),
      isLeaderless: leader === undefined,
      leader,
      hasOrphan: this.orphans.length > 0,
      isSurveyed: this.#isSurveyed,
      lostRevision: this.#lostRevision,
    }
  }

  /** Polls for an `AwaitedFact`, which no event announces. It usually comes within the first pause. */
  async #watch(): Promise<void> {
    const { scope } = this.#context
    this.#isWatching = true
    await scope.retry(retryMs, async (round) => {
      try {
        if (round > 0 && this.#awaited === 'placement') await this.#checkRevision()
        if (round > 0 && round % strandedRounds === 0 && this.#awaited === 'leader')
          await this.#checkStranded()
      } catch (error) {
        if (error instanceof Faulted) this.#repairFailed(error)
        else if (!(error instanceof Refused)) throw error
      }
      if (round === leftoverRounds && this.#awaited === 'leader') {
        this.#reportLeftovers()
        this.#reportRetired()
      }
      return this.#awaited === null
    })
    this.#isWatching = false
    this.#isSurveyed = false
    await this.run()
  }

  /** Finds out whether the log's revision is lost: one that the controller knows is in the image after `catchUp`. */
  async #checkRevision(): Promise<void> {
    const revision = this.#partition?.replica.membership.revision ?? -1
    await this.#context.catchUp()
    if (revision > (this.#placement?.revision ?? Infinity)) this.#lostRevision = revision
    await this.run()
  }

  /** Continues a stranded quorum, if its newest copy is here. @throws Refused, Faulted */
  async #checkStranded(): Promise<void> {
    const { nodeId, stranded, directories, dataDirectory, clock, scope, onEvent } = this.#context
    const [replica, revision] = [this.#partition?.replica, this.#placement?.revision ?? 0]
    const retired = this.#unusable?.state === 'retired' ? this.#unusable : undefined
    const member = (replica ?? retired)?.member
    const copy = await stranded.ownSuccessor(
      { topicId: this.topicId, index: this.index },
      () => this.#placement,
    )
    if (copy === null || member === undefined) return
    await this.#betweenSteps(async () => {
      const orphan = copy.member === orphanOn(nodeId) ? await this.#newestOrphan() : undefined
      const isHere =
        orphan === undefined ? this.stored.includes(copy.member) : compareLogs(orphan.copy, copy) === 0
      const isUnchanged =
        replica === undefined
          ? this.#unusable === retired
          : this.#partition?.replica === replica && replica.leaderId === -1
      if (scope.isCancelled || !isHere || !isUnchanged) return
      await this.#close('close')
      if (copy.member !== member) {
        await directories.delete(this.#directoryOf(member))
        if (orphan !== undefined) await dataDirectory.adoptOrphan(orphan, this.#directoryOf(member))
        else await dataDirectory.handOver(this.#directoryOf(copy.member), this.#directoryOf(member))
      }
      const isEmpty = copy.endPosition === 0
      const outcome = isEmpty
        ? 'None of them had a copy, so its records are lost and it starts empty'
        : 'It continues from its newest copy, which is here, and its other replicas are rebuilt'
      const message = `${this.#name} could elect no leader, because it had moved between the snapshots that its brokers were restored from. ${outcome}`
      onEvent({
        level: isEmpty ? 'error' : 'warn',
        event: 'partition.stranded',
        message,
        partition: this.#name,
      })
      const epoch = epochAfterRepair(Math.max(replica?.epoch ?? 0, copy.lastEpoch), clock.now())
      await this.#open(member, { member, revision: Math.max(revision, copy.revision), epoch })
    })
  }

  /** The released members that have files here. */
  get #leftovers(): number[] {
    const released = this.stored.filter((member) => this.#placement?.members.includes(member) === false)
    return released.filter((member) => this.#context.dataDirectory.hasFiles(this.#directoryOf(member)))
  }

  #reportLeftovers(): void {
    const { dataDirectory, onEvent } = this.#context
    this.#keptLeftovers = this.#leftovers
    for (const member of this.#leftovers) {
      const path = dataDirectory.partitionDirectory(this.#directoryOf(member))
      const message =
        `${this.#name} has no leader, so its released replica in ${path} is not deleted yet. If brokers were ` +
        'restored from snapshots, it may be the only copy: start all brokers (see "An older copy" in docs/recovery.md)'
      onEvent({ level: 'warn', event: 'partition.leftover.kept', message, partition: this.#name, path })
    }
  }

  #reportRetired(): void {
    if (this.#unusable?.state !== 'retired') return
    const { dataDirectory, onEvent } = this.#context
    const message =
      `${this.#name} is offline, because ${retiredReason}. Start all brokers and keep their orphans/ directories: ` +
      `it then continues from its newest copy. ${dataDirectory.acceptedLosses.advice(this.#key)}`
    onEvent({ level: 'error', event: 'partition.offline', message, partition: this.#name })
  }

  /** Whether `member` would start empty under an id that it has used before, which rule 1 forbids. */
  #isRetired(member: number): boolean {
    const { dataDirectory, released } = this.#context
    const [name, incarnation] = [this.#directoryOf(member), incarnationOf(member)]
    const wasUsed =
      released.has({ topicId: this.topicId, index: this.index, incarnation }) ||
      (incarnation > 0 && this.orphans.some((orphan) => orphan.name === name))
    return wasUsed && !dataDirectory.inventory.lists(name) && !dataDirectory.hasFiles(name)
  }

  #openReplica(): LocalReplica | null {
    if (this.#partition === null) return null
    const { member, membership, isMembershipCommitted, isStandIn, isReady } = this.#partition.replica
    const state = isStandIn ? 'standingIn' : isReady ? 'leading' : 'following'
    return { state, member, membership, isCommitted: isMembershipCommitted }
  }

  /** Resolves with false when the disk has refused the step. */
  async #perform(step: LocalStep): Promise<boolean> {
    try {
      if (step.type === 'open') await this.#open(step.member)
      else if (step.type === 'close') await this.#closeReleased()
      else if (step.type === 'delete') await this.#delete(step.member)
      else if (step.type === 'setAside') await this.#setAside(step.member)
      else if (step.type === 'standIn') await this.#standIn(step.member)
      else await this.#dropLostVoter(step)
      this.#obstacle = null
      return true
    } catch (error) {
      if (!(error instanceof Faulted)) throw error
      this.#repairFailed(error)
      return false
    }
  }

  async #open(member: number, forced?: ForcedVoters): Promise<void> {
    const { nodeId, opener, partitions, listener, dataDirectory } = this.#context
    const topic = this.#topic
    if (topic === undefined) return
    if (!this.stored.includes(member)) this.stored = [...this.stored, member]
    const isLossAccepted = dataDirectory.acceptedLosses.endOffsetMin(this.#key) !== undefined
    if (isLossAccepted) this.#keptLeftovers = this.#leftovers
    if (forced === undefined && this.#isRetired(member)) {
      if (!isLossAccepted) return this.#retire(member)
      // List it, so that it continues like any replica that has lost its files.
      await dataDirectory.inventory.requiredFiles(this.#directoryOf(member)).add('barrier')
    }
    this.#opened = member
    const onDamaged = (fault: Faulted): void => this.#damaged(member, fault)
    const partition = await opener
      .open({ topic, index: this.index, member, forced, onDamaged })
      .catch((error: unknown) => {
        if (!(error instanceof Faulted)) throw error
        this.#failed(member, error)
        return null
      })
    if (partition === null) return
    this.#partition = partition
    const { replica } = partition
    const wasPlacedHere = topic.reassignments.get(this.index)?.from.includes(nodeId) === true
    this.#isReplacement = wasPlacedHere && incarnationOf(member) > replica.membership.revision
    // The listener runs after every commit, so it asks for the next step only when one of these values has changed.
    let { membership, isMembershipCommitted, isStandIn, isReady } = replica
    replica.onChange(() => {
      if (replica.fault !== null && !partition.isClosed) this.#failed(member, replica.fault)
      listener.partitionChanged(partition)
      const isSameQuorum =
        membership === replica.membership && isMembershipCommitted === replica.isMembershipCommitted
      if (isSameQuorum && isStandIn === replica.isStandIn && isReady === replica.isReady) return
      ;({ membership, isMembershipCommitted, isStandIn, isReady } = replica)
      if (this.#isReplacement && isVoter(membership, member)) this.#repaired()
      void this.run()
    })
    partitions.add(partition)
    listener.partitionChanged(partition)
    await opener.startMachine(partition)
  }

  #retire(member: number): void {
    this.#unusable = { state: 'retired', member }
    this.#context.partitions.setFault(this.topicId, this.index, new Faulted('bytes', retiredReason))
    this.#context.listener.partitionOffline(this.topicId, this.index)
  }

  /** Handles corrupt bytes that a read has found: the replica is set aside, unless it is the only copy. */
  #damaged(member: number, fault: Faulted): void {
    if (this.#unusable !== null) return
    this.#unusable = { state: 'damaged', member }
    if (this.#next().type !== 'setAside') this.#unusable = null
    else {
      this.#context.partitions.setFault(this.topicId, this.index, fault)
      void this.run()
    }
  }

  #failed(member: number, fault: Faulted): void {
    const { dataDirectory, partitions, listener, onEvent } = this.#context
    if (this.#unusable !== null) return
    const isDamaged = fault.source === 'bytes'
    this.#unusable = { state: stateAfter(fault), member }
    partitions.setFault(this.topicId, this.index, fault)
    listener.partitionOffline(this.topicId, this.index)
    const isReplaced =
      fault instanceof Diverged ||
      this.#next().type === 'setAside' ||
      (fault instanceof UnfinishedCopy && this.#next().type !== 'wait')
    if (!isReplaced) {
      const path = dataDirectory.partitionDirectory(this.#directoryOf(member))
      const isMoving = (this.#placement?.members.length ?? 1) > 1
      const lastResort = isMoving ? adviceDuringMove : dataDirectory.acceptedLosses.advice(this.#key)
      const alternative = isDamaged ? `. ${lastResort}` : ''
      const message = `${this.#name} is offline${remedyFor(fault, path)}: ${fault.description}${alternative}`
      onEvent({ level: 'error', event: 'partition.offline', message, partition: this.#name, folder: path })
    }
    void this.run()
  }

  #repaired(): void {
    this.#isReplacement = false
    const message = `${this.#name} is repaired: its replica here has the whole log and votes again`
    this.#context.onEvent({ level: 'info', event: 'partition.repaired', message, partition: this.#name })
  }

  async #closeReplica(how: 'close' | 'discard'): Promise<void> {
    const partition = this.#partition
    if (partition === null) return
    this.#partition = null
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

  async #closeReleased(): Promise<void> {
    // Close cleanly if the member is being replaced, because its files are then kept for a while.
    const isKept = this.#placement?.reassignment?.from.includes(this.#context.nodeId) === true
    await this.#close(isKept ? 'close' : 'discard')
    this.#context.listener.partitionClosed(this.topicId, this.index)
  }

  async #delete(member: number): Promise<void> {
    const subject = `${this.#name}: the deleted member ${formatMember(member)}`
    const placement = this.#placement
    assert(this.#partition?.replica.member !== member, `${subject} is closed`)
    assert(placement?.members.includes(member) !== true, `${subject} has been released`)
    assert(placement === null || incarnationOf(member) <= placement.revision, `${subject} was placed before`)
    const { image, released } = this.#context
    // Without incarnations, a partition that moves away and back has the same member again.
    if (placement !== null && isEnabled(image, 'incarnations'))
      await released.add({ topicId: this.topicId, index: this.index, incarnation: incarnationOf(member) })
    if (placement !== null) await this.#keepIfInDoubt(member, placement)
    await this.#context.directories.delete(this.#directoryOf(member))
    this.stored = this.stored.filter((other) => other !== member)
  }

  /**
   * Sets a released replica aside if the partition may have continued without its records: after a long time without a
   * leader, after an accepted loss, or as a stranded quorum while this disk was unmounted. @throws Faulted
   */
  async #keepIfInDoubt(member: number, { members }: Placement): Promise<void> {
    const { dataDirectory, clock, onEvent } = this.#context
    const directoryName = this.#directoryOf(member)
    const hasMovedAway = memberOn(members, brokerOf(member)) === undefined
    const isInDoubt =
      this.#keptLeftovers.includes(member) || (hasMovedAway && dataDirectory.returned.has(directoryName))
    if (!dataDirectory.hasFiles(directoryName)) return
    if (!isInDoubt && !(await this.#mayHoldLostHistory(member))) return
    await this.#context.replicas.replayWal(directoryName)
    const path = await dataDirectory.setAside(directoryName, clock.now())
    const message =
      `${this.#name} continues without its released replica here. The files are kept in ${path}: delete them, ` +
      'unless brokers were restored from older copies, or a loss was accepted'
    onEvent({ level: 'warn', event: 'partition.leftover.kept', message, partition: this.#name, path })
  }

  /**
   * Whether a member was released while this broker was offline, and the epochs have been skipped since, as they are
   * after a restore. An ordinary restart skips them too, so this is false when the disk has no space to spare.
   */
  async #mayHoldLostHistory(member: number): Promise<boolean> {
    const { opener, leaders, replicas } = this.#context
    const [topic, epoch] = [this.#topic, leaders.of(this.topicId, this.index)?.epoch ?? 0]
    if (topic === undefined || member === this.#opened || !mayHaveSkipped(0, epoch)) return false
    try {
      const copy = await opener.inspect(topic, this.index, member)
      if (copy === null || copy.endPosition === 0 || !mayHaveSkipped(copy.lastEpoch, epoch)) return false
      return replicas.reserveSpaceFor(this.#directoryOf(member))
    } catch (error) {
      if (error instanceof Refused) return false
      throw error
    }
  }

  /** @throws Faulted */
  async #setAside(member: number): Promise<void> {
    const { dataDirectory, clock, partitions, listener, onEvent } = this.#context
    const directoryName = this.#directoryOf(member)
    await this.#transferLeadership()
    await this.#closeReplica('close')
    listener.partitionOffline(this.topicId, this.index)
    const path = await dataDirectory.quarantine(directoryName, clock.now())
    this.#unusable = { state: 'lost', member }
    onEvent({
      // Log at debug level after a disk replacement, because the event disk.replaced covers all replicas.
      level: dataDirectory.inventory.wasOnReplacedDisk(directoryName) ? 'debug' : 'error',
      event: 'partition.quarantined',
      message:
        `${this.#name} is damaged or incomplete here: ${partitions.fault(this.topicId, this.index)?.description}. ` +
        `Any remaining files are kept in ${path}. The replica is restored automatically as soon as a majority of the ` +
        'replicas is intact and running, or the other one of two. Act only if that cannot happen. ' +
        dataDirectory.acceptedLosses.advice(this.#key),
      partition: this.#name,
      path,
    })
  }

  /** Exchanges the files of a diverged replica for those of a stand-in, which the next step opens. @throws Faulted */
  async #standIn(member: number): Promise<void> {
    const { partitions, replicas } = this.#context
    const fault = partitions.fault(this.topicId, this.index)
    assert(fault instanceof Diverged, 'a diverged replica keeps its fault')
    await this.#closeReplica('close')
    await replicas.setAsideDiverged({ name: this.#key, title: this.#name, member }, fault)
    await this.#close('close')
  }

  async #transferLeadership(): Promise<void> {
    const { nodeId, clock, scope } = this.#context
    const replica = this.#partition?.replica
    const to = replica?.inSync.find((id) => id !== nodeId)
    if (replica === undefined || to === undefined) return
    replica.transferLeadership(to)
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
      await this.#open(member, { member, intact, revision: membership.revision, epoch: replica.epoch + 1 })
  }

  /** Retries the step after a shortage, which is temporary. After any other fault it waits for the next start. */
  #repairFailed(fault: Faulted): void {
    const { scope, onEvent } = this.#context
    const isShortage = fault instanceof OutOfResources
    if (isShortage) scope.setTimer(retryMs, () => void this.run())
    const isReported = this.#obstacle !== null && this.#obstacle instanceof OutOfResources === isShortage
    this.#obstacle = fault
    if (isReported) return
    const partition = this.#name
    if (isShortage) {
      const message = `${partition} is offline here; its repair continues when disk space and file descriptors are free: ${fault.message}`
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

  async #attempt(step: RemoteStep): Promise<void> {
    const { remote, scope, onEvent } = this.#context
    const topic = this.#topic
    assert(topic !== undefined, 'a remote step is for a topic that exists')
    const isDue = (): boolean => isSame(this.#next(), step)
    try {
      await remote.perform(step, { topic, index: this.index, replica: this.#partition?.replica, isDue })
      if (isDue()) await scope.sleep(retryMs)
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      const message = `the reassignment of ${this.#name} is delayed and will be retried: ${error.message}`
      onEvent({ level: 'debug', event: 'partition.move.waits', message, partition: this.#name })
      if (isDue()) await scope.sleep(step.type === 'finalizeLevel' ? retryMs : refusalRetryMs)
    }
  }

  #directoryOf(member: number): string {
    return directoryOf(this.#key, incarnationOf(member))
  }
}

const isSame = (a: Step, b: Step): boolean => JSON.stringify(a) === JSON.stringify(b)

function stateAfter(fault: Faulted): UnusableReplica['state'] {
  if (fault instanceof Diverged) return 'diverged'
  if (fault instanceof UnfinishedCopy) return 'lost'
  return fault.source === 'bytes' ? 'damaged' : 'failed'
}

function remedyFor(fault: Faulted, directory: string): string {
  if (fault instanceof OutOfResources) return ', and is reopened automatically when there is disk space'
  if (fault instanceof UpgradeRequired) return '; its data is intact'
  return ` until its disk or its directory ${directory} is repaired and the broker restarted`
}
