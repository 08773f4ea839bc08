/** Marks pending dead letters without sending them. As a replay does, it first plans what the user can confirm. */
import type { Client } from '../../../../client/client.ts'
import { addMarks } from '../../../../client/internal.ts'
import { zeroUuid } from '../../../base/uuid.ts'
import { ReplayMarks } from '../../../protocol/replay-marks.ts'
import { Marker } from './marker.ts'
import { readSelection, type SelectionFlags } from './selection.ts'

export interface Dismissal {
  readonly topic: string
  readonly topicId: string
  readonly records: number
  /** The marks to add, by partition. */
  readonly added: ReadonlyMap<number, ReplayMarks>
}

export async function planDismissal(
  client: Client,
  topic: string,
  flags: SelectionFlags,
): Promise<Dismissal> {
  const [described] = await client.admin().describeTopics([topic])
  const selection = { ...flags, pending: true }
  const marks = await new Marker(client, topic, selection).read()
  const added = new Map<number, ReplayMarks>()
  let records = 0
  for await (const { selected } of readSelection(client, topic, selection, marks)) {
    const partition = selected[0]?.record.partition ?? 0
    added.set(partition, (added.get(partition) ?? ReplayMarks.none).with(selected.map(({ range }) => range)))
    records += selected.length
  }
  return { topic, topicId: described?.topicId ?? zeroUuid, records, added }
}

export async function dismiss(client: Client, { topic, topicId, added }: Dismissal): Promise<void> {
  for (const [partition, { ranges }] of added)
    await addMarks(client.admin(), { topic, topicId, partition }, ranges)
}
