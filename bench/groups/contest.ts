/** What the suites of the groups benchmark share. */
import type { JavaProgram } from '../java-program.ts'
import { smallerRow } from '../peers/comparison.ts'
import type { Peer } from '../peers/peer.ts'
import type { Row } from '../report.ts'
import { cpuSecondsOf, memoryOf } from '../usage.ts'

export interface Contest {
  /** GroupLoad.java */
  readonly java: JavaProgram
  readonly ours: Peer
  readonly theirs: Peer
}

export interface Turn {
  readonly seconds: number
  /** Of the broker. */
  readonly cpuSeconds: number
  /** Heartbeats of a consumer group, fetches of a share group. */
  readonly requests: number
}

/** Runs a group that is prepared. @throws when its outcome is wrong */
export async function measure(java: JavaProgram, { bootstrap, pids }: Peer, name: string): Promise<Turn> {
  const cpuBefore = cpuSecondsOf(pids)
  const seconds = await java.call('run', bootstrap, name)
  const cpuSeconds = cpuSecondsOf(pids) - cpuBefore
  return { seconds, cpuSeconds, requests: await java.call('verify', bootstrap, name) }
}

/** The peak since the start of the brokers. */
export function memoryRow({ ours, theirs }: Contest): Row {
  const samples = { lograft: [memoryOf(ours.pids)], peer: [memoryOf(theirs.pids)] }
  return smallerRow('peak resident memory so far', samples, 'peak', 'MB', 0.33)
}

/** The same row, for a figure that only explains the others. */
export function withoutAim(row: Row): Row {
  return { ...row, 'at most': '' }
}
