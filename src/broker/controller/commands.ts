/**
 * Sends commands to the controller, which is the leader of the cluster's quorum, on this broker or another one. A
 * command resolves once this broker has applied the decision too.
 *
 * While there is no leader, a command is retried. If the outcome of an attempt is unknown, the command is retried only
 * if executing it twice is harmless; otherwise the caller is told that it may still take effect.
 */
import { Refused } from '../../base/errors.ts'
import { TaskScope } from '../../io/task-scope.ts'
import type { Clock } from '../../io/world.ts'
import type { ForwardedCommand } from '../../machines/cluster/command-codec.ts'
import type { ClusterReplies } from '../../machines/cluster/commands.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { PeerCall } from '../../protocol/peer/peer-call.ts'
import type { MemberHost } from '../../replica/member-host.ts'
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
  readonly host: Pick<MemberHost, 'diskHealth'>
}

type CommandOf<T extends ForwardedCommand['type']> = Extract<ForwardedCommand, { type: T }>

/** The default limit for a command, including the search for the leader. */
const commandTimeoutMs = 30_000
/** The pause before another attempt while the leader is unknown or new. */
const retryMs = 20

/** Commands that are not idempotent: after a successful first attempt, a retry would be refused. */
const notRepeatable: readonly ForwardedCommand['type'][] = [
  'deleteScramCredential',
  'deleteAcls',
  'deleteTopic',
  'createPartitions',
]

/** These errors guarantee that an attempt was not executed. */
const notExecuted: readonly Refused['code'][] = [
  'NOT_CONTROLLER',
  'BROKER_NOT_AVAILABLE',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'THROTTLING_QUOTA_EXCEEDED',
]

/** Commands with which a broker describes itself, so that no client's permissions are involved. */
const selfReports: readonly ForwardedCommand['type'][] = ['registerBroker', 'degradeBroker']

export class Commands {
  readonly #options: CommandsOptions
  readonly #scope: TaskScope
  #attempts = 0

  constructor(options: CommandsOptions) {
    this.#options = options
    this.#scope = new TaskScope(options.clock)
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
    if (!selfReports.includes(command.type)) this.#checkImageIsCurrent()
    const endMs = clock.monotonic() + timeoutMs
    let timedOut: Refused | undefined
    const attempts = this.#scope.retryOnError(
      retryMs,
      // Each attempt has its own timeout, because a response may be lost with its connection.
      () => this.#attempt<T>(command, Math.min(commandCall.timeoutMs, endMs - clock.monotonic())),
      (error) => {
        if (error instanceof Refused && error.code === 'REQUEST_TIMED_OUT') timedOut = error
        const isHopeless = peers.isAlone || clusterLog.replica.fault !== null || clock.monotonic() >= endMs
        return error instanceof Refused && !isHopeless && mayRepeat(command.type, error)
      },
    )
    return await attempts.catch((error: unknown) => {
      // That the last attempt was not executed says nothing about an earlier one.
      throw error instanceof Refused && notExecuted.includes(error.code) ? (timedOut ?? error) : error
    })
  }

  /** Asks the leader of the cluster's quorum for its state. @throws Refused NOT_CONTROLLER while there is none */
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
    // Confirm the leadership, because a deposed controller has an outdated high watermark.
    if (isController) await replica.confirmLeadership()
    const { highWatermark } = isController ? replica : await this.describeQuorum()
    await this.#whenApplied(highWatermark)
  }

  /**
   * Asks the active controller, which is another broker, to remove broker `id`.
   * @throws Refused as `Controller.unregisterBroker`
   */
  async unregisterBroker(id: number): Promise<void> {
    this.#checkImageIsCurrent()
    const { offset } = await this.#ask(peerCalls.unregister, { id })
    await this.#whenApplied(offset)
  }

  close(): void {
    this.#scope.cancel()
  }

  /**
   * The controller trusts this broker to have authorized a command. During and just after a hung disk, the image
   * may lack the removal of a user or an ACL. Waiting would not help, because the request is not authorized again.
   */
  #checkImageIsCurrent(): void {
    if (this.#options.host.diskHealth.mayLackMetadata)
      throw new Refused(
        'NOT_CONTROLLER',
        'the disk of this broker does not respond, or has only just recovered: use a different broker',
      )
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

  /** Returns the known leader or, without one, the other controllers in rotation: any may have been elected. */
  #leader(): number | undefined {
    const { clusterLog, peers, nodeId } = this.#options
    const { leaderId } = clusterLog.replica
    if (leaderId >= 0 && leaderId !== nodeId) return leaderId
    const others = peers.controllers().filter((id) => id !== nodeId)
    return others[this.#attempts++ % Math.max(1, others.length)]
  }

  /** Resolves when this broker has applied all changes below `offset`. */
  async #whenApplied(offset: number): Promise<void> {
    if (await this.#options.clusterLog.executor.whenApplied(offset, commandTimeoutMs)) return
    throw new Refused(
      'REQUEST_TIMED_OUT',
      'the controller has committed the change, but this broker has not applied it yet',
    )
  }
}

function mayRepeat(type: ForwardedCommand['type'], { code }: Refused): boolean {
  return notExecuted.includes(code) || (code === 'REQUEST_TIMED_OUT' && !notRepeatable.includes(type))
}
