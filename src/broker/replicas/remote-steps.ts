/** The steps of next-step.ts that need other brokers: the quorum, the other replicas, or the controller. */
import { assert } from '../../base/assert.ts'
import { Refused } from '../../base/errors.ts'
import type { BrokerEvent } from '../../base/event.ts'
import { brokerOf, formatMember } from '../../base/member.ts'
import type { ClusterCommand } from '../../machines/cluster/commands.ts'
import { type ClusterState, moveOf, placementOf, type Topic } from '../../machines/cluster/state.ts'
import { peerCalls } from '../../protocol/peer/call-kinds.ts'
import type { Replica } from '../../replica/replica.ts'
import type { PeerCalls } from '../cluster/peer-calls.ts'
import type { CopyTurns } from './copy-turns.ts'
import type { RemoteStep, SuccessorCopy } from './next-step.ts'
import { disownedOf, successorAmong } from './stranded-quorum.ts'

/** The requests that replica steps send to the controller. Each may throw `Refused`. */
export interface ControllerRequests {
  /** Resolves when the decision is in this broker's image. */
  execute(
    command: Extract<ClusterCommand, { type: 'replaceMembers' | 'finishPlacement' | 'reassignPartition' }>,
  ): Promise<unknown>
}

export interface RemoteStepsOptions {
  readonly nodeId: number
  readonly image: Readonly<ClusterState>
  readonly isAlive: (broker: number) => boolean
  /** See `Commands.catchUp`. */
  readonly catchUp: () => Promise<void>
  readonly turns: CopyTurns
  readonly controller: ControllerRequests
  readonly calls: Pick<PeerCalls, 'call'>
  readonly onEvent: (event: BrokerEvent) => void
}

export interface StepSubject {
  readonly topic: Topic
  readonly index: number
  readonly replica: Replica | undefined
  /** Whether the step is still the next one. */
  readonly isDue: () => boolean
}

export class RemoteSteps {
  readonly #options: RemoteStepsOptions

  constructor(options: RemoteStepsOptions) {
    this.#options = options
  }

  /** Whether the controller does not know a log's revision: one that it knows is in the image after `catchUp`. @throws Refused */
  async isLost(revision: number, { topic, index }: StepSubject): Promise<boolean> {
    const { image, catchUp } = this.#options
    await catchUp()
    const current = image.topics.byId(topic.id)
    return current !== undefined && revision > placementOf(current, index).revision
  }

  /**
   * Asks every broker for its copies. Resolves with the one that has to continue, if the quorum is stranded and that
   * copy is here. The image is then current, so `nextStep` can tell whether the placement has changed.
   * @throws Refused
   */
  async survey({ topic, index }: StepSubject): Promise<SuccessorCopy | null> {
    const { nodeId, image, isAlive, calls, catchUp } = this.#options
    const [partition, placement] = [{ topicId: topic.id, index }, placementOf(topic, index)]
    const brokers = [...image.brokers.keys()]
    if (!brokers.every(isAlive)) return null
    const responses = await Promise.all(brokers.map((id) => calls.call(id, peerCalls.logCopies, partition)))
    const copies = responses.flatMap((response) => response.copies)
    const copy = successorAmong(copies, placement.members, disownedOf(image, partition))
    if (copy === null || brokerOf(copy.member) !== nodeId) return null
    await catchUp()
    return { copy, placement }
  }

  /** Performs a step that has no result. @throws Refused */
  async perform(
    step: Exclude<RemoteStep, { type: 'confirmRevision' | 'survey' }>,
    subject: StepSubject,
  ): Promise<void> {
    if (step.type === 'joinPlacement') return await this.#joinPlacement(step.target, subject)
    if (step.type === 'reportLost') return await this.#reportLost(step, subject)
    const { replica } = subject
    assert(replica !== undefined, 'a leader is open')
    if (step.type === 'replace') await this.#replace(step.members, replica, subject)
    else if (step.type === 'changeVoters') await this.#changeVoters(step, replica, subject)
    else await this.#finish(step.revision, subject)
  }

  /** Ends a change of voters that is not in the log yet. */
  cancel(replica: Replica): void {
    this.#options.turns.cancel(replica)
  }

  /** Places a member here. A move that is redirected keeps its members until it is finished, so the target stays. */
  async #joinPlacement(target: readonly number[], { topic, index }: StepSubject): Promise<void> {
    const { nodeId, controller } = this.#options
    for (const replicas of [[...target, nodeId], target])
      await controller.execute({ type: 'reassignPartition', topicId: topic.id, index, replicas })
  }

  /** Reports a lost member, by default to all other replicas, because the leader may be unknown, or there may be none. */
  async #reportLost(
    { member, onlyTo }: Extract<RemoteStep, { type: 'reportLost' }>,
    { topic, index }: StepSubject,
  ): Promise<void> {
    const { nodeId, calls } = this.#options
    const others = topic.placements[index]?.filter((id) => id !== nodeId && id === (onlyTo ?? id)) ?? []
    const report = (id: number): Promise<void> =>
      calls.call(id, peerCalls.memberLost, { topicId: topic.id, index, member }).catch((error: unknown) => {
        if (!(error instanceof Refused)) throw error
      })
    await Promise.all(others.map(report))
  }

  /**
   * Asks the controller to replace `members`. That cannot be undone, so the leader first confirms that it has a quorum
   * without them. If it has none, they keep their ids, and an operator can restore their files or accept their loss.
   */
  async #replace(
    members: readonly number[],
    replica: Replica,
    { topic, index, isDue }: StepSubject,
  ): Promise<void> {
    const { controller, onEvent } = this.#options
    await replica.confirmLeadership()
    if (!isDue()) return
    await controller.execute({ type: 'replaceMembers', topicId: topic.id, index, members })
    const partition = `${topic.name}-${index}`
    const message = `${partition} gets new replicas in place of ${members.map(formatMember).join(', ')}`
    onEvent({ level: 'info', event: 'partition.replica.replaced', message, partition })
  }

  async #changeVoters(
    { voters, revision }: Extract<RemoteStep, { type: 'changeVoters' }>,
    replica: Replica,
    { topic, index, isDue }: StepSubject,
  ): Promise<void> {
    const added = voters.filter((voter) => !replica.membership.voters.includes(voter))
    // Only moves that add voters are queued. A repair restores redundancy, so it never waits behind them.
    if (added.length === 0 || moveOf(topic, index) === undefined)
      return await replica.changeVoters(voters, revision)
    await this.#options.turns.run(replica, added.map(brokerOf), async () => {
      if (isDue()) await replica.changeVoters(voters, revision)
    })
  }

  async #finish(revision: number, { topic, index }: StepSubject): Promise<void> {
    const { controller, onEvent } = this.#options
    const move = moveOf(topic, index)
    await controller.execute({ type: 'finishPlacement', topicId: topic.id, index, revision })
    if (move === undefined || topic.placements[index]?.join() !== move.to.join()) return
    const partition = `${topic.name}-${index}`
    const [from, to] = [move.from.join(', '), move.to.join(', ')]
    const message =
      from === to
        ? `${partition} stays on brokers ${to}, because its reassignment was cancelled`
        : `${partition} moved from brokers ${from} to ${to}`
    onEvent({ level: 'info', event: 'partition.moved', message, partition })
  }
}
