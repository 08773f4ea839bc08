/** Finds the pending dead letters that the flags of `dismiss` select. */
import type { Client } from '../../../client/client.ts'
import { Dismissal } from '../../../client/internal.ts'
import { zeroUuid } from '../../base/uuid.ts'
import { Marker } from './marker.ts'
import { readSelection, type SelectionFlags } from './selection.ts'

export async function planDismissal(
  client: Client,
  topic: string,
  flags: SelectionFlags,
): Promise<Dismissal> {
  const [described] = await client.admin().describeTopics([topic])
  const selection = { ...flags, pending: true }
  const marks = await new Marker(client, topic, selection).read()
  const dismissal = new Dismissal(topic, described?.topicId ?? zeroUuid, marks)
  for await (const { selected } of readSelection(client, topic, selection, marks))
    dismissal.addRecords(
      selected[0]?.record.partition ?? 0,
      selected.map(({ range }) => range),
    )
  return dismissal
}
