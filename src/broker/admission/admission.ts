/**
 * Asks the cluster to admit this broker when it cannot simply register: it knows only the address of some broker, or a
 * peer has refused its disk. Such a refusal is not authenticated and may come from an outdated image, so the broker
 * never acts on it, and asks the controller instead. admission-desk.ts has the responses, and
 * docs/internals/replicas.md the reasons.
 */

import { Faulted, Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { formatHostPort } from '../../config/listeners.ts'
import { EventLimiter } from '../../io/event-limiter.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { World } from '../../io/world.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { isVersionRefusal } from '../../peers/broker-identity.ts'
import type { DialOutcome } from '../../peers/dial-outcome.ts'
import type { PeerNetwork } from '../../peers/peer-network.ts'
import { admissionOutcomes, peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { PeerCall } from '../../protocol/peer/peer-call.ts'
import type { Address, ClusterPeers } from '../cluster/cluster-peers.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import { alreadyRunning } from '../cluster/running-original.ts'
import type { DataDirectory } from '../storage/data-directory.ts'
import { DataFolderRefused } from '../storage/identity.ts'
import type { AdmissionResponse, ExchangedDisk } from './admission-desk.ts'
import { adoptDisk, adoptRollback, heldReplicas, rollbackAccepted } from './assigned-disk.ts'
import { type DiskSurvey, neededAs, type Surveyed, supersededBy, surveyOf } from './rollback.ts'

/** Thrown when admission has given the data directory a new identity. The caller must open the broker again. */
export class Admitted extends Error {
  override name = 'Admitted'
}

export interface AdmissionOptions extends Surveyed {
  readonly nodeId: number
  readonly world: Pick<World, 'clock'>
  readonly dataDirectory: DataDirectory
  readonly image: Readonly<ClusterState>
  readonly network: Pick<PeerNetwork, 'callForAdmission'> | null
  readonly peers: Pick<ClusterPeers, 'addresses' | 'isAlive' | 'registrations'>
  readonly calls: Pick<PeerCalls, 'serve' | 'call'>
  /** The addresses of `--join`. */
  readonly join: readonly Address[]
  readonly onEvent: (event: BrokerEvent) => void
  /** See `Raise.versionRefused`. */
  readonly onVersionRefused: (peer: string) => void
  /** Called when a broker that is serving has to stop. */
  readonly onRetired: () => void
}

/** The cluster's decision. `newDisk` is set if the controller has assigned this broker a new disk id. */
type Verdict = AdmissionResponse & { readonly newDisk?: ExchangedDisk }

const retryMs = 500
/** How long a new broker tries to register in the ordinary way before it asks for admission. */
const registrationMs = 3000
/** A disk may have stored the epoch after its registered one, so superseding it takes two. */
const epochStep = 2
const reportEveryMs = 30_000

export class Admission {
  readonly #options: AdmissionOptions
  readonly #scope: TaskScope
  readonly #events: EventLimiter<BrokerEvent>
  #phase: 'starting' | 'serving' | 'ended' = 'starting'
  #isAsking = false
  /** The last unknown member of a cluster that has dialed this broker and refused its disk. */
  #caller: Address | null = null
  /** The attempt in flight. */
  #attempt: Promise<unknown> = Promise.resolve()
  /** Why the start cannot continue. */
  #interruption: unknown = null
  #onInterrupted: () => void = () => {}

  constructor(options: AdmissionOptions) {
    const { world, onEvent } = options
    this.#options = options
    this.#scope = new TaskScope(world.clock)
    this.#events = new EventLimiter({ clock: world.clock, onEvent, countMax: 1, intervalMs: reportEveryMs })
    options.calls.serve(peerCalls.survey, () => surveyOf(options))
  }

  /**
   * Resolves with `registration`, unless the cluster's response ends the start first.
   * @throws Admitted; DataFolderRefused when the cluster was recovered without this broker, or a different process has
   *   its id; Refused when the cluster has removed this broker; Faulted
   */
  async guard(registration: Promise<void>): Promise<void> {
    const { clusterId, seeds } = this.#options.dataDirectory.identity
    if (clusterId === '' && seeds.length > 0) this.#begin(0)
    await Promise.race([registration, new Promise<void>((resolve) => (this.#onInterrupted = resolve))])
    await this.#attempt
    if (this.#interruption !== null) throw this.#interruption
    if (this.#phase === 'starting') this.#phase = 'serving'
  }

  /**
   * Lets the controller decide about the partitions of a broker that was rolled back as a controller. To be called after
   * the registration, and before any partition opens. Waits for as long as no controller can be reached.
   * @throws Faulted; Refused when it is closed
   */
  async completeRollback(): Promise<void> {
    const { nodeId, dataDirectory, replica, calls, onEvent } = this.#options
    const { pendingRollback } = dataDirectory.identity
    if (pendingRollback === undefined) return
    const request = { ...pendingRollback, held: heldReplicas(dataDirectory) }
    const ask = async () => {
      if (replica.fault !== null) throw replica.fault
      return await calls.call(
        replica.hasLeader ? replica.leaderId : nodeId,
        peerCalls.completeRollback,
        request,
      )
    }
    const decision = await this.#scope.retryOnError(retryMs, ask, (error) => error instanceof Refused)
    for (const event of await adoptRollback(dataDirectory, decision)) onEvent(event)
  }

  /** Starts asking for admission if the outcome of a connection attempt to another broker calls for it. */
  dialed(outcome: DialOutcome): void {
    const { nodeId, clusterId, voters } = this.#options.dataDirectory.identity
    const isNewcomer = clusterId === '' && !voters.some(({ id }) => id === nodeId)
    if (outcome === 'diskRefused') this.#begin(this.#phase === 'starting' ? 0 : retryMs)
    else if (outcome === 'duplicate' && this.#phase === 'starting')
      this.#end(alreadyRunning(nodeId, 'in a different process'))
    else if (outcome === 'acceptedByMember' && isNewcomer) this.#begin(registrationMs, 'starting')
  }

  /** Asks a broker that expects this one with a different disk, because all brokers in `--voters` may be gone. */
  refusedByCaller(address: Address): void {
    const { clusterId, seeds } = this.#options.dataDirectory.identity
    if (clusterId !== '' || seeds.length > 0) return
    this.#caller = address
    this.#begin(0, 'starting')
  }

  close(): void {
    this.#phase = 'ended'
    this.#scope.cancel()
  }

  /** @param during stops asking once the broker has left this phase */
  #begin(delayMs: number, during?: 'starting'): void {
    if (this.#isAsking) return
    this.#isAsking = true
    void this.#askUntilDecided(delayMs, during).finally(() => (this.#isAsking = false))
  }

  async #askUntilDecided(delayMs: number, during?: 'starting'): Promise<void> {
    await this.#scope.sleep(delayMs)
    await this.#scope.retry(retryMs, async (round) => {
      if (during !== undefined && this.#phase !== during) return true
      const attempt = this.#askAndObey(round)
      this.#attempt = attempt
      // A broker that is serving asks only once: the next refusal by a peer makes it ask again.
      return (await attempt) || this.#phase === 'serving'
    })
  }

  /** Resolves with whether the cluster has decided. */
  async #askAndObey(round: number): Promise<boolean> {
    try {
      const verdict = await this.#askAnyBroker(round)
      if (this.#phase === 'ended') return false
      if (verdict !== null) await this.#obey(verdict)
      if (this.#phase === 'starting' && verdict === null) await this.#voteIfNeeded()
      if (this.#phase === 'serving') await this.#supersedeAbandoned()
      return verdict !== null
    } catch (error) {
      this.#end(error)
      return true
    }
  }

  /** Takes the place of this controller's newer disk, if there is no majority otherwise. @throws Admitted; Faulted */
  async #voteIfNeeded(): Promise<void> {
    const { dataDirectory, onEvent } = this.#options
    if (dataDirectory.identity.clusterId === '') return
    const others = await this.#survey()
    const needed = neededAs(surveyOf(this.#options), others)
    if (needed === null || this.#phase !== 'starting') return
    const { diskId, diskEpoch, incarnation } = needed
    const { identity } = dataDirectory
    await dataDirectory.storeIdentity({
      diskId,
      diskEpoch: diskEpoch + epochStep,
      incarnation,
      isRevocable: true,
      pendingRollback: identity.pendingRollback ?? { diskId: identity.diskId, diskEpoch: identity.diskEpoch },
    })
    onEvent(rollbackAccepted(dataDirectory.path, 'the controllers'))
    throw new Admitted()
  }

  /** Raises the epoch of this disk, which the controller accepts, above what brokers without one know. @throws Faulted */
  async #supersedeAbandoned(): Promise<void> {
    const { dataDirectory, onEvent } = this.#options
    const others = await this.#survey()
    const own = surveyOf(this.#options)
    const newer = supersededBy(own, others)
    const isInForce =
      supersededBy(
        own,
        others.filter(({ hasController }) => hasController),
      ) !== undefined
    if (newer === undefined || isInForce || !(await this.#isRegistered())) return
    await dataDirectory.storeIdentity({ diskEpoch: newer.diskEpoch + epochStep })
    onEvent(rollbackAccepted(dataDirectory.path, 'the controllers'))
  }

  /**
   * Whether a controller with a majority accepts this disk now. A broker that was replaced must not raise its disk epoch
   * above its replacement's.
   */
  async #isRegistered(): Promise<boolean> {
    const { replica, peers, nodeId } = this.#options
    if (replica.isReady)
      return (await Promise.allSettled([replica.confirmLeadership()]))[0].status === 'fulfilled'
    const controller = peers.addresses().find(({ id }) => id === replica.leaderId && id !== nodeId)
    const response = controller && (await this.#ask(controller))
    return response != null && outcomeOf(response) === 'member'
  }

  async #survey(): Promise<DiskSurvey[]> {
    const { nodeId, dataDirectory, peers } = this.#options
    const others = peers.addresses().filter(({ id }) => id !== nodeId)
    const surveys = await Promise.all(others.map((address) => this.#call(address, peerCalls.survey, {})))
    return surveys.filter((one): one is DiskSurvey => one?.recoveries === dataDirectory.identity.recoveries)
  }

  /** Asks all known brokers, then the controller. Any one of them may know of a recovery that the others missed. */
  async #askAnyBroker(round: number): Promise<Verdict | null> {
    const { nodeId, dataDirectory, peers, join } = this.#options
    const known = peers.addresses().filter(({ id }) => id !== nodeId)
    const addresses = [...join, ...known, ...dataDirectory.identity.seeds.filter(({ id }) => id < 0)]
    if (this.#caller !== null) addresses.push(this.#caller)
    const hints = await Promise.all(addresses.map((address) => this.#ask(address)))
    const decided = hints.filter((hint) => hint !== null)
    const fence = decided.find((hint) => outcomeOf(hint) === 'fenced')
    if (fence !== undefined) return fence
    const newest = decided.filter(({ recoveries }) =>
      decided.every((other) => other.recoveries <= recoveries),
    )
    const hint = newest.find((one) => outcomeOf(one) !== 'redirected') ?? newest[round % newest.length]
    if (hint === undefined) return null
    const controller = hint.brokers.find(({ id }) => id === hint.leaderId && id !== nodeId)
    if (controller === undefined) return this.#wait('the cluster has no active controller', true)
    const response = await this.#ask(controller)
    if (response === null || outcomeOf(response) === 'redirected') return null
    if (outcomeOf(response) !== 'outdated' || this.#phase !== 'starting') return response
    const newDisk = await this.#askForDisk(controller)
    return newDisk && { ...response, newDisk }
  }

  /** @throws Faulted */
  async #askForDisk(controller: Address): Promise<ExchangedDisk | null> {
    const { dataDirectory } = this.#options
    const { clusterId, diskId, diskEpoch } = dataDirectory.identity
    if (clusterId === '') {
      const disk = await this.#call(controller, peerCalls.replaceDisk, { diskId, diskEpoch })
      return disk && { ...disk, rolledBack: [] }
    }
    const request = { runId: dataDirectory.runId, diskId, diskEpoch, held: heldReplicas(dataDirectory) }
    return await this.#call(controller, peerCalls.exchangeDisk, request)
  }

  #ask(address: Address): Promise<AdmissionResponse | null> {
    const { diskId, diskEpoch, recoveries, clusterId } = this.#options.dataDirectory.identity
    const request = { diskId, diskEpoch, recoveries, hasCluster: clusterId !== '', mayReplace: false }
    return this.#call(address, peerCalls.admit, request)
  }

  async #call<Request, Response>(
    address: Address,
    call: PeerCall<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response | null> {
    const { network } = this.#options
    if (network === null || this.#phase === 'ended') return null
    try {
      return call.decodeResponse(
        await network.callForAdmission(address, call.kind, call.encodeRequest(request)),
        request,
      )
    } catch (error) {
      if (!(error instanceof Refused || error instanceof Faulted)) throw error
      if (isVersionRefusal(error)) this.#options.onVersionRefused(`the broker at ${formatHostPort(address)}`)
      const isRemoved =
        call.kind === peerCalls.admit.kind &&
        error instanceof Refused &&
        error.code === 'DUPLICATE_BROKER_REGISTRATION'
      if (isRemoved) this.#end(error)
      return this.#wait(describeFailure(formatHostPort(address), error))
    }
  }

  #wait(reason: string, isLeaderless = false): null {
    if (this.#phase !== 'starting') return null
    const advice = isLeaderless
      ? '. Start the other controllers; if a majority of them is lost, see `lograft cluster recover`'
      : ''
    const message = `this broker starts when its cluster has admitted it: ${reason}${advice}`
    this.#events.reportLimited(reason, { level: 'warn', event: 'cluster.admission.waits', message })
    return null
  }

  /** @throws the reason for which this broker cannot continue as it is */
  async #obey(verdict: Verdict): Promise<void> {
    const { nodeId, dataDirectory } = this.#options
    if (outcomeOf(verdict) === 'fenced') throw await dataDirectory.fence()
    if (outcomeOf(verdict) === 'outdated' && verdict.newDisk === undefined)
      throw new DataFolderRefused(`another process has taken over the id ${nodeId} with a new disk`)
    if (verdict.newDisk !== undefined || dataDirectory.identity.clusterId === '') await this.#adopt(verdict)
  }

  /** Stores the identity that the cluster has assigned. */
  async #adopt({
    clusterId,
    recoveries,
    recoveryId,
    voters,
    brokers: seeds,
    newDisk,
  }: Verdict): Promise<never> {
    const { dataDirectory, onEvent } = this.#options
    const cluster = { clusterId, recoveries, recoveryId, voters, seeds }
    if (newDisk === undefined) await dataDirectory.storeIdentity(cluster)
    else for (const event of await adoptDisk(dataDirectory, cluster, newDisk)) onEvent(event)
    throw new Admitted()
  }

  #end(error: unknown): void {
    const { onEvent, onRetired } = this.#options
    const wasServing = this.#phase === 'serving'
    this.close()
    this.#interruption = error
    this.#onInterrupted()
    if (!wasServing) return
    if (!(error instanceof DataFolderRefused || error instanceof Faulted)) throw error
    onEvent({ level: 'error', event: 'broker.fenced', message: `this broker stops: ${error.message}` })
    onRetired()
  }
}

function describeFailure(address: string, error: Refused | Faulted): string {
  if (error instanceof Faulted) {
    const what = error.message.replace(`${error.source}: `, '')
    return what.includes(address) ? what : `${address}: ${what}`
  }
  return `${address}: ${error.detail}`
}

const outcomeOf = ({ outcome }: AdmissionResponse) => admissionOutcomes[outcome]
