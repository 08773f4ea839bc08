/**
 * Keeps a copy of a data directory from starting beside its original. Peers refuse a second process of one broker
 * (peers/peer-runs.ts), but copies of all controllers would accept each other, and then dial the original's other brokers
 * and list them to clients. So a broker whose address has changed first looks at the addresses that it has left.
 */
import { formatHostPort } from '../../config/listeners.ts'
import { isSameAddress } from '../../peers/broker-identity.ts'
import type { PeerNetwork } from '../../peers/peer-network.ts'
import { DataFolderRefused, type Voter } from '../storage/identity.ts'

export interface Relocation {
  /** This broker and the controllers, at their configured addresses. */
  readonly own: Voter
  readonly voters: readonly Voter[]
  /** The brokers at the addresses that the metadata log has. */
  readonly registered: readonly Voter[]
}

/** Short, because a broker that has really moved waits this long for a machine that is gone. */
const connectMs = 1000

/** @param evidence for example 'at broker1:9093' */
export function alreadyRunning(nodeId: number, evidence: string): DataFolderRefused {
  return new DataFolderRefused(
    `broker ${nodeId} of this cluster is already running ${evidence}, so this data directory is taken for a copy. To ` +
      'move brokers, stop the old processes first. To run a copy beside its original, make it a cluster of its own ' +
      'with `lograft cluster fork`',
  )
}

/** To be called before this broker listens. @throws DataFolderRefused */
export async function checkNoRunningOriginal(
  network: Pick<PeerNetwork, 'runAt'>,
  { own, voters, registered }: Relocation,
): Promise<void> {
  const movesOf = (brokers: readonly Voter[]) =>
    brokers.flatMap((to) =>
      registered
        .filter((from) => from.id === to.id && !isSameAddress(from, to))
        .map((from) => ({ from, to })),
    )
  const [ownMove] = movesOf([own])
  if (ownMove === undefined) return
  // This broker's own original may be restarting, so the other controllers count too, unless one has kept its address.
  const others = voters.filter(({ id }) => id !== own.id)
  const isAnchored = others.some((to) =>
    registered.some((from) => from.id === to.id && isSameAddress(from, to)),
  )
  const runAt = (broker: Voter) => network.runAt(broker, broker.id, connectMs)
  const [twin, ...controllers] = await Promise.all([
    runAt(ownMove.from),
    ...movesOf(isAnchored ? [] : others).map(async ({ from, to }) => {
      const [old, present] = await Promise.all([runAt(from), runAt(to)])
      return { from, isRunning: old !== null, isRenamed: old !== null && old === present }
    }),
  ])
  const left = controllers.some(({ isRenamed }) => isRenamed) ? [] : controllers
  const original = twin === null ? left.find(({ isRunning }) => isRunning)?.from : ownMove.from
  if (original !== undefined) throw alreadyRunning(original.id, `at ${formatHostPort(original)}`)
}
