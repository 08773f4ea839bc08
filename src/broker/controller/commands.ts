/**
 * Sends commands to the controller, which is the leader of the cluster's quorum, on this broker or another
 * one. A command is answered when its decision is in force on this broker, too.
 *
 * While there is no leader, a command waits and is tried again. If the outcome of an attempt is open, the
 * command is repeated when a second decision does no harm; else the caller is told that it may yet take
 * effect.
 */
import { Refused } from '../../base/errors.ts'
import { Pauses, withTimeout } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import type { ForwardedCommand } from '../../machines/cluster/command-codec.ts'
import type { ClusterReplies } from '../../machines/cluster/commands.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { PeerCall } from '../../protocol/peer/peer-call.ts'
import type { ClusterPeers } from '../cluster/cluster-peers.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { ClusterLog } from './cluster-log.ts'
import type { ClusterQuorumDescription } from './cluster-quorum.ts'
import { commandCall } from './controller-calls.ts'

export interface CommandsOptions {
  readonly nodeId: number
  readonly clock: Clock
  readonly clusterLog: ClusterLog
  readonly peers: Pick<ClusterPeers, 'isAlone' | 'controllers'>
  readonly calls: Pick<PeerCalls, 'call'>
}

type CommandOf<T extends ForwardedCommand['type']> = Extract<ForwardedCommand, { type: T }>

/** The default limit for a command, including the search for the leader. */
const commandTimeoutMs = 30_000
/** The pause before another attempt while the leader is unknown or new. */
const retryMs = 20

/** A second decision on these would refuse what the first one has done, as if it had failed. */
const notRepeatable: readonly ForwardedCommand['type'][] = [
  'deleteScramCredential',
  'deleteAcls',
  'deleteTopic',
  'createPartitions',
  'retireBroker',
]

export class Commands {
  readonly #options: CommandsOptions
  readonly #pauses: Pauses
  #attempts = 0
  #isClosed = false

  constructor(options: CommandsOptions) {
    this.#options = options
    this.#pauses = new Pauses(options.clock)
  }

  /**
   * @throws Refused with the controller's refusal; NOT_CONTROLLER when there is no leader in time;
   *   REQUEST_TIMED_OUT when the command may yet take effect
   */
  async execute<T extends ForwardedCommand['type']>(
    command: CommandOf<T>,
    timeoutMs = commandTimeoutMs,
  ): Promise<ClusterReplies[T]> {
    const { clock, clusterLog, peers } = this.#options
    const endMs = clock.monotonic() + timeoutMs
    for (;;) {
      try {
        // The response to one attempt may be lost with its connection.
        return await this.#attempt<T>(command, Math.min(commandCall.timeoutMs, endMs - clock.monotonic()))
      } catch (error) {
        if (!(error instanceof Refused)) throw error
        const isHopeless = this.#isClosed || peers.isAlone || clusterLog.replica.fault !== null
        if (isHopeless || clock.monotonic() >= endMs || !mayRepeat(command.type, error)) throw error
      }
      await this.#pauses.wait(retryMs)
    }
  }

  /**
   * Asks the leader of the cluster's quorum for its state. @throws Refused NOT_CONTROLLER while there is none
   */
  async describeQuorum(): Promise<ClusterQuorumDescription> {
    return await this.#ask(peerCalls.quorum, {})
  }

  /**
   * Resolves when the image of this broker has everything that was decided before the call. @throws Refused when
   * that cannot be known
   */
  async catchUp(): Promise<void> {
    const { executor, replica } = this.#options.clusterLog
    const isController = executor.isReady
    // A controller that was replaced without knowing it has an old high watermark.
    if (isController) await replica.confirmLeadership()
    const { highWatermark } = isController ? replica : await this.describeQuorum()
    await this.#whenApplied(highWatermark)
  }

  /**
   * Has another broker, which leads the cluster, take out broker `id`. @throws Refused as
   * `Controller.unregisterBroker`
   */
  async unregisterBroker(id: number): Promise<void> {
    const { offset } = await this.#ask(peerCalls.unregister, { id })
    await this.#whenApplied(offset)
  }

  close(): void {
    this.#isClosed = true
    this.#pauses.close()
  }

  async #attempt<T extends ForwardedCommand['type']>(
    command: CommandOf<T>,
    timeoutMs: number,
  ): Promise<ClusterReplies[T]> {
    const { clusterLog, peers, calls } = this.#options
    const { executor } = clusterLog
    if (executor.isReady || peers.isAlone) return await executor.execute<T>(command as never)
    const leader = this.#leader()
    if (leader === undefined) throw new Refused('NOT_CONTROLLER', 'the cluster has no leader now')
    const { offset, reply } = await calls.call(leader, commandCall, command, Math.max(1, timeoutMs))
    await this.#whenApplied(offset)
    return reply as ClusterReplies[T]
  }

  async #ask<Request, Response>(call: PeerCall<Request, Response>, request: Request): Promise<Response> {
    const leader = this.#leader()
    if (leader === undefined) throw new Refused('NOT_CONTROLLER', 'the cluster has no leader now')
    try {
      return await this.#options.calls.call(leader, call, request)
    } catch (error) {
      if (!(error instanceof Refused) || error.code !== 'BROKER_NOT_AVAILABLE') throw error
      throw new Refused('NOT_CONTROLLER', `this broker cannot reach the controller: ${error.detail}`)
    }
  }

  /** The known leader. Without one, each controller in turn, because any of them may have been elected. */
  #leader(): number | undefined {
    const { clusterLog, peers, nodeId } = this.#options
    const { leaderId } = clusterLog.replica
    if (leaderId >= 0 && leaderId !== nodeId) return leaderId
    const others = peers.controllers().filter((id) => id !== nodeId)
    return others[this.#attempts++ % Math.max(1, others.length)]
  }

  /** Resolves when this broker has applied all changes below `offset`. */
  async #whenApplied(offset: number): Promise<void> {
    const { clock, clusterLog } = this.#options
    await withTimeout(clock, clusterLog.executor.whenApplied(offset), commandTimeoutMs, () => {
      throw new Refused(
        'REQUEST_TIMED_OUT',
        'the controller has committed the change, but this broker has not applied it yet',
      )
    })
  }
}

function mayRepeat(type: ForwardedCommand['type'], { code }: Refused): boolean {
  switch (code) {
    // With these, nothing was decided.
    case 'NOT_CONTROLLER':
    case 'BROKER_NOT_AVAILABLE':
    case 'COORDINATOR_LOAD_IN_PROGRESS':
    case 'THROTTLING_QUOTA_EXCEEDED':
      return true
    case 'REQUEST_TIMED_OUT':
      return !notRepeatable.includes(type)
    default:
      return false
  }
}
