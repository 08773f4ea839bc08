/** A name of snapshots that keeps a log from shrinking until someone acts, and what operators are told about it. */
import { array, type Decoded, int32, int64, string } from './notation.ts'
import { defaultName, lostHoldsName, seriesLabel } from './snapshot-series.ts'

export const stalledHoldFields = {
  name: string,
  version: int64,
  /**
   * 'unused': only this name holds records that the names in use have saved. 'all unused': no name of the partition is
   * in use. 'later version': this version is running, but may not save the events that `laterVersion` has written.
   */
  cause: string,
  laterVersion: int64,
  stalledMs: int64,
}

export type StalledHold = Readonly<Decoded<typeof stalledHoldFields>>

export const topicStalledHoldFields = { ...stalledHoldFields, topic: string, partitions: array(int32) }

export interface TopicStalledHold extends StalledHold {
  readonly topic: string
  readonly partitions: readonly number[]
}

const dayMs = 86_400_000

/** Whether a hold has outlasted a normal deployment, during which the old version saves no snapshot either. */
export function isLasting({ stalledMs }: StalledHold): boolean {
  return stalledMs >= dayMs
}

/** Joins the rows that differ only in their partitions and times. The longest hold comes first. */
export function joinHolds(rows: readonly TopicStalledHold[]): TopicStalledHold[] {
  const sorted = [...rows].sort((a, b) => b.stalledMs - a.stalledMs)
  const groups = Map.groupBy(
    sorted,
    (row) => `${row.topic} ${seriesLabel(row)} ${row.cause} ${row.laterVersion}`,
  )
  return [...groups.values()].map((same) => ({
    ...(same[0] as TopicStalledHold),
    partitions: same.flatMap(({ partitions }) => partitions).sort((a, b) => a - b),
  }))
}

/** Says what holds the log of `topic`, and what to do. */
export function describeStalledHold(topic: string, hold: StalledHold): string {
  const { name, cause, laterVersion, stalledMs } = hold
  if (cause === 'later version')
    return (
      `${seriesLabel(hold)} holds the log and saves no snapshot, because version ${laterVersion} has written events that it may misread, or other producers may have written some for it. ` +
      `The log grows until all instances run version ${laterVersion}, or a later one that understands those events`
    )
  const fact = `the snapshot name ${name} holds the log, and has had no recorded use for ${Math.floor(stalledMs / dayMs)} days`
  const retire = `lograft snapshot retire ${topic} --name ${name}`
  if (cause === 'all unused')
    return `${fact}. No other name is in use: start its application, or delete the topic if nobody needs it`
  if (name === lostHoldsName)
    return `${fact}. When every application has started or saved again, run \`${retire}\``
  const users = name === defaultName ? ', which may be a table without the option snapshot,' : ''
  return `${fact}. If its application${users} is gone for good, run \`${retire} --allow-loss\`, which gives up its state and any history that it keeps. Otherwise let it save snapshots`
}
