/**
 * Performs the steps that next-step.ts returns for one partition on this broker, one at a time, and asks again after
 * each. It decides nothing, so a step that is interrupted or refused needs no cleanup: `nextStep` starts from the
 * current facts each time.
 */
import { assert } from '../../base/assert.ts'
import { Faulted, OutOfResources, Refused, UpgradeRequired } from '../../base/errors.ts'
import { brokerOf, incarnationOf } from '../../base/member.ts'
import { isEnabled } from '../../machines/cluster/features.ts'
import { epochAfterRepair } from '../../raft/epochs.ts'
import { isVoter } from '../../raft/membership.ts'
import { Diverged } from '../../replica/diverged.ts'
import type { ForcedVoters } from '../../replica/force-voters.ts'
import type { Partition } from '../partitions/partition.ts'
import { UnfinishedCopy } from './earlier-copies.ts'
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
import { PartitionFiles } from './partition-files.ts'
import type { RunnerContext } from './runner-context.ts'
import { compareLogs, type LogCopy, orphanOn, withoutLog } from './stranded-quorum.ts'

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
  readonly files: PartitionFiles
  #reportedLost: readonly number[] = []
  #lostRevision = -1
  #isSurveyed = false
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
    this.files = new PartitionFiles(context, topicId, index)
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
    else if (
      this.files.stored.length === 0 &&
      (this.files.orphans.length === 0 || this.files.topic === undefined)
    ) {
      this.#isGone = true
      this.#context.onGone(this)
    }
    if (!this.#isWatching && this.#awaited !== null) void this.#watch()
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

  /** Describes this broker's logs of the partition; the placed one only if it is intact or retired. @throws Refused */
  copies(): Promise<LogCopy[]> {
    return this.#betweenSteps(async () => {
      const topic = this.files.topic
      if (this.#context.scope.isCancelled) throw new Refused('BROKER_NOT_AVAILABLE', 'it is stopping')
      if (topic === undefined) return []
      const copies: (LogCopy | null)[] = [(await this.files.newestOrphan())?.copy ?? null]
      if (this.#unusable?.state === 'retired') copies.push(withoutLog(this.#unusable.member))
      for (const member of this.files.leftovers)
        copies.push(await this.#context.opener.inspect(topic, this.index, member))
      const replica = this.#unusable === null ? this.#partition?.replica : undefined
      // Refuse rather than omit it: the caller would not miss a member that its metadata has lost.
      if (replica !== undefined && replica.leaderId !== -1)
        throw new Refused('ELECTION_NOT_NEEDED', `${this.files.name} has a leader`)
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
      placement: this.files.placement,
      stored: this.files.stored,
      replica: this.#unusable ?? this.#openReplica(),
      reportedLost: this.#reportedLost,
      isAlive,
      hasIncarnations: isEnabled(image, 'incarnations'),
      isLeaderless: leader === undefined,
      leader,
      hasOrphan: this.files.orphans.length > 0,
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
        this.files.reportLeftovers()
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
    if (revision > (this.files.placement?.revision ?? Infinity)) this.#lostRevision = revision
    await this.run()
  }

  /** Continues a stranded quorum, if its newest copy is here. @throws Refused, Faulted */
  async #checkStranded(): Promise<void> {
    const { nodeId, stranded, clock, scope, onEvent } = this.#context
    const [replica, revision] = [this.#partition?.replica, this.files.placement?.revision ?? 0]
    const retired = this.#unusable?.state === 'retired' ? this.#unusable : undefined
    const member = (replica ?? retired)?.member
    const copy = await stranded.ownSuccessor(
      { topicId: this.topicId, index: this.index },
      () => this.files.placement,
    )
    if (copy === null || member === undefined) return
    await this.#betweenSteps(async () => {
      const orphan = copy.member === orphanOn(nodeId) ? await this.files.newestOrphan() : undefined
      const isHere =
        orphan === undefined ? this.files.stored.includes(copy.member) : compareLogs(orphan.copy, copy) === 0
      const isUnchanged =
        replica === undefined
          ? this.#unusable === retired
          : this.#partition?.replica === replica && replica.leaderId === -1
      if (scope.isCancelled || !isHere || !isUnchanged) return
      await this.#close('close')
      if (copy.member !== member) await this.files.replace(member, orphan ?? copy.member)
      const isEmpty = copy.endPosition === 0
      const outcome = isEmpty
        ? 'None of them had a copy, so its records are lost and it starts empty'
        : 'It continues from its newest copy, which is here, and its other replicas are rebuilt'
      const message = `${this.files.name} could elect no leader, because it had moved between the snapshots that its brokers were restored from. ${outcome}`
      onEvent({
        level: isEmpty ? 'error' : 'warn',
        event: 'partition.stranded',
        message,
        partition: this.files.name,
      })
      const epoch = epochAfterRepair(Math.max(replica?.epoch ?? 0, copy.lastEpoch), clock.now())
      await this.#open(member, { member, revision: Math.max(revision, copy.revision), epoch })
    })
  }

  #reportRetired(): void {
    if (this.#unusable?.state !== 'retired') return
    const { dataDirectory, onEvent } = this.#context
    const message =
      `${this.files.name} is offline, because ${retiredReason}. Start all brokers and keep their orphans/ directories: ` +
      `it then continues from its newest copy. ${dataDirectory.acceptedLosses.advice(this.files.key)}`
    onEvent({ level: 'error', event: 'partition.offline', message, partition: this.files.name })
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
    const { nodeId, opener, partitions, listener } = this.#context
    const { files } = this
    const { topic } = files
    if (topic === undefined) return
    files.add(member)
    if (forced === undefined && files.isRetired(member) && !files.isLossAccepted) return this.#retire(member)
    files.opened = member
    const onDamaged = (fault: Faulted): void => this.#damaged(member, fault)
    const partition = await opener
      .open({ topic, index: this.index, member, forced, isOrphaned: files.isOrphaned(member), onDamaged })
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
    const isKept = this.files.placement?.reassignment?.from.includes(this.#context.nodeId) === true
    await this.#close(isKept ? 'close' : 'discard')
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
    const partition = this.files.name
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
    const topic = this.files.topic
    assert(topic !== undefined, 'a remote step is for a topic that exists')
    const isDue = (): boolean => isSame(this.#next(), step)
    try {
      await remote.perform(step, { topic, index: this.index, replica: this.#partition?.replica, isDue })
      if (isDue()) await scope.sleep(retryMs)
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      const message = `the reassignment of ${this.files.name} is delayed and will be retried: ${error.message}`
      onEvent({ level: 'debug', event: 'partition.move.waits', message, partition: this.files.name })
      if (isDue()) await scope.sleep(step.type === 'finalizeLevel' ? retryMs : refusalRetryMs)
    }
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
