/**
 * Restores in the model: any disks, and the metadata, return to a snapshot from the start, and all brokers restart. The
 * decisions after that are the product's: `nextStep` and `successorAmong`. This file carries them out as the runner does,
 * and checks the destructive ones.
 *
 * Epochs from the clock are above all earlier ones. A diverged replica simply copies its leader's log.
 */
import { brokerOf, formatMember, incarnationOf } from '../../../src/base/member.ts'
import { type Facts, noStall, type Step } from '../../../src/broker/replicas/next-step.ts'
import {
  compareLogs,
  type LogCopy,
  orphanOn,
  successorAmong,
  withoutLog,
} from '../../../src/broker/replicas/stranded-quorum.ts'
import type { Image } from './life-cycle-model-controller.ts'
import { mustCampaign } from './life-cycle-model-raft.ts'
import {
  type Broker,
  type ClosedLog,
  intactReplicas,
  isIntact,
  type Log,
  noRemains,
  type State,
  sorted,
  subsetsOf,
} from './life-cycle-model-state.ts'

/** The epochs that a start after a restore, or a forced log, skips. */
export const skippedEpochs = 100

/** The facts about restores. A survey is always due, because any step may be delayed for ever. */
export function restoreFacts(
  { stored, remains }: Broker,
  isSurveyed: boolean,
): Pick<Facts, 'hasOrphan' | 'isRetired' | 'lostRevision' | 'stall'> {
  const { orphans, closed, released, lostRevision, successor } = remains
  const wasUsed = (member: number): boolean =>
    incarnationOf(member) <= released ||
    (incarnationOf(member) > 0 && orphans.some((one) => one.member === member))
  return {
    hasOrphan: orphans.length > 0,
    isRetired: (member) => wasUsed(member) && !closed.some((one) => one.member === member),
    lostRevision,
    stall: {
      ...noStall,
      pauses: Infinity,
      isReported: true,
      isSurveyed: isSurveyed && stored.length + orphans.length > 0,
      successor,
    },
  }
}

/** One state for each choice of what is restored. No broker has opened its replica yet. */
export function restores(state: State, snapshot: State): { label: string; to: State }[] {
  const choices = subsetsOf(['metadata', ...state.brokers.map(({ id }) => id)]).slice(1)
  return choices.map((restored) => {
    const controller = restored.includes('metadata') ? snapshot.controller : state.controller
    const brokers = state.brokers.map((broker, at) =>
      restart(restored.includes(broker.id) ? (snapshot.brokers[at] as Broker) : broker, controller),
    )
    const budget = { ...state.budget, moves: 0, restores: 0 }
    const to = { ...state, controller, brokers, budget, requests: [], reported: [], isSurveyed: false }
    return {
      label: `{${restored.join(' ')}} are restored`,
      to: { ...to, isRestored: true, isLossAccepted: true },
    }
  })
}

/** Sorts the directories into those that the image knows and orphans, as `ReplicaDirectories.survey` does. */
function restart(broker: Broker, image: Image): Broker {
  const { replica, remains } = broker
  const logs = replica !== null && isIntact(replica) ? [...remains.closed, replica] : remains.closed
  const { revision, members } = image.placement
  const mayHaveBeenHere = revision > 0 || members.some((member) => brokerOf(member) === broker.id)
  const isKnown = (member: number): boolean => mayHaveBeenHere && incarnationOf(member) <= revision
  const closed = logs.filter(({ member }) => isKnown(member))
  const orphans = logs.filter(({ member }) => !isKnown(member))
  return broker.with({
    image,
    backlog: [],
    replica: null,
    stored: broker.stored.filter(isKnown),
    remains: { ...noRemains, released: remains.released, closed, orphans },
  })
}

function copyOf(member: number, { epoch, length, membership }: Log): LogCopy {
  return { ...withoutLog(member), ...(length > 0 && membership), lastEpoch: epoch, endPosition: length }
}

const newest = (logs: readonly ClosedLog[]): ClosedLog | undefined =>
  logs.find(({ log }) => !logs.some((other) => other.log.isNewerThan(log)))

/** See `PartitionRunner.copies`. */
function copiesOn(state: State, { id, replica, remains }: Broker): LogCopy[] {
  const orphan = newest(remains.orphans)
  const copies = remains.closed.map(({ member, log }) => copyOf(member, log))
  if (orphan !== undefined) copies.push(copyOf(orphanOn(id), orphan.log))
  if (replica?.role === 'retired') copies.push(withoutLog(replica.member))
  else if (replica !== null && isIntact(replica) && replica.role !== 'standingIn') {
    const { member, log } = replica
    copies.push({
      ...copyOf(member, log),
      ...log.membership,
      mayVote: true,
      mayCampaign: mustCampaign(state, replica),
    })
  }
  return copies
}

/** Asks all brokers, which have no leader. The broker catches up with the controller before it uses the result. */
export function survey(state: State, broker: Broker): State {
  const { placement } = broker.image
  const copy = successorAmong(
    state.brokers.flatMap((one) => copiesOn(state, one)),
    placement.members,
  )
  const isHere = copy !== null && brokerOf(copy.member) === broker.id && broker.backlog.length === 0
  const remains = { ...broker.remains, successor: isHere ? { copy, placement } : null }
  return withBroker({ ...state, isSurveyed: true }, broker.with({ remains }))
}

export function withBroker(state: State, broker: Broker): State {
  return { ...state, brokers: state.brokers.map((one) => (one.id === broker.id ? broker : one)) }
}

export interface ForcedStart {
  /** The broker with the copy as its replica, before the voters are forced. */
  readonly broker: Broker
  readonly violation: string | undefined
}

/** @param canElect whether the replicas have a leader, or can elect one */
export function continueFrom(
  state: State,
  broker: Broker,
  { member, copy }: Extract<Step, { type: 'continueFrom' }>,
  canElect: boolean,
): ForcedStart {
  const { replica, remains, stored } = broker
  const source =
    copy.member === orphanOn(broker.id)
      ? newest(remains.orphans)
      : remains.closed.find((one) => one.member === copy.member)
  const log = (source ?? replica)?.log as Log
  const everywhere = [
    ...intactReplicas(state),
    ...state.brokers.flatMap((one) => [...one.remains.closed, ...one.remains.orphans]),
  ]
  const subject = `${formatMember(member)} continues alone`
  let violation: string | undefined
  if (!state.isRestored) violation = `${subject}, although nothing was restored`
  else if (canElect) violation = `${subject}, although its quorum can elect a leader`
  else if (compareLogs(copyOf(member, log), copy) !== 0) violation = `${subject}, from a log that has changed`
  else if (everywhere.some((other) => other.log.isNewerThan(log)))
    violation = `${subject}, although a newer copy exists`
  const without = (logs: readonly ClosedLog[]): ClosedLog[] => logs.filter((one) => one !== source)
  const epoch = Math.max(skippedEpochs, replica?.epoch ?? 0, log.epoch) + skippedEpochs
  return {
    violation,
    broker: broker.with({
      replica: { member, role: 'following', epoch, log },
      stored: sorted([...stored.filter((one) => one !== copy.member), member]),
      remains: {
        ...remains,
        closed: without(remains.closed),
        orphans: without(remains.orphans),
        successor: null,
      },
    }),
  }
}
