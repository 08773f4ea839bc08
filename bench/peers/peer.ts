/** Two brokers that speak Kafka's protocol, measured side by side on this machine: this build of lograft and a peer. */
import { builtExecutable } from '../broker-process.ts'
import { Brokers } from '../cluster/brokers.ts'
import { LoadConnection } from '../load/connection.ts'

export interface Peer {
  readonly bootstrap: string
  readonly pids: readonly number[]
  /** From the start to the last of its brokers that is ready. */
  readonly readyMs: number
  stop(): Promise<void>
}

/** Starts a peer of so many brokers. */
export type StartPeer = (count: number) => Promise<Peer>

export interface Peers {
  readonly lograft: StartPeer
  /** Apache Kafka, or another build of lograft. */
  readonly peer: StartPeer
}

export async function startLograft(
  count: number,
  executable = builtExecutable,
  nodeFlags: readonly string[] = [],
): Promise<Peer> {
  const brokers = await Brokers.start(count, {}, executable, nodeFlags)
  return {
    bootstrap: brokers.bootstrap,
    pids: brokers.pids,
    readyMs: Math.max(...brokers.processes.map(({ readyMs }) => readyMs)),
    stop: () => brokers.stop(),
  }
}

/** A peer that is measured, with a connection for what is not load. */
export interface Measured extends Peer {
  readonly control: LoadConnection
}

/** One of each, side by side, for as long as the work takes. */
export async function withPeers<T>(
  { lograft, peer }: Peers,
  brokers: number,
  work: (ours: Measured, theirs: Measured) => Promise<T>,
): Promise<T> {
  return await withPeer(lograft, brokers, (ours) => withPeer(peer, brokers, (theirs) => work(ours, theirs)))
}

export async function withPeer<T>(
  start: StartPeer,
  brokers: number,
  work: (peer: Measured) => Promise<T>,
): Promise<T> {
  const peer = await start(brokers)
  try {
    const control = await LoadConnection.open(peer.bootstrap)
    const done = await work({ ...peer, control })
    control.close()
    return done
  } finally {
    await peer.stop()
  }
}
