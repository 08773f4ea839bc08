/** What happens to a topic with snapshots, and to the snapshots, while its applications run. */
import type { Client } from '../../../client/client.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { snapshotsTopicOf } from '../../../src/protocol/snapshot-format.ts'
import { BatchBuilder } from '../../../src/records/records.ts'
import { ClusterClient } from '../cluster-client.ts'
import { type Context, pick, sleep } from '../context.ts'
import { Operator } from '../operator.ts'
import { placements } from './probes.ts'
import { clientOf } from './producers.ts'
import type { SnapshotStates } from './snapshot-states.ts'
import { writeTransactions } from './transactional-writer.ts'

export const eventLog = { topic: 'events', partition: 0 }
export const snapshotLog = { topic: snapshotsTopicOf(eventLog.topic), partition: 0 }

/** Repeats `act` with a client of its own until the workloads end. Errors are counted. */
export async function repeat(
  context: Context,
  name: string,
  pauseMsMax: number,
  act: (client: Client) => Promise<unknown>,
): Promise<void> {
  const random = context.random.fork(`${name} pauses`)
  const client = clientOf(context, name)
  for (;;) {
    await sleep(context, random.below(pauseMsMax))
    if (context.isStopping) break
    await act(client).catch((error: { code?: string }) =>
      context.recorder.count(`${name} ${error.code ?? String(error)}`),
    )
  }
  await client.close({ timeoutMs: 500 }).catch(() => {})
}

export function writeEventTransactions(context: Context, states: SnapshotStates): Promise<void> {
  return writeTransactions(context, 'event-transactions', async (transaction) => {
    const values = [context.nextValue(), context.nextValue()]
    for (const value of values) await transaction.send({ ...eventLog, value }).catch(() => {})
    return (outcome) => {
      for (const value of values) states.outcomes.set(value, outcome)
    }
  })
}

/** Produces by topic id, so that each event can say to which of the topics with this name it belongs. */
export async function produceByTopicId(context: Context, states: SnapshotStates): Promise<void> {
  const random = context.random.fork('events by id')
  const client = new ClusterClient(context, 'events by id')
  for (let number = 0; !context.isStopping; number++) {
    await sleep(context, random.below(30))
    const placed = await placements(client, pick(context.plan.brokers, random))
    const { topicId, leader = -1 } = placed?.find(({ topic }) => topic === eventLog.topic) ?? {}
    if (topicId === undefined || leader < 0) continue
    const event = `e${number}@${topicId}`
    const batch = new BatchBuilder({ codec: 'none' })
    batch.append({ timestamp: context.clock.now(), key: null, value: Buffer.from(event) })
    const topicData = [{ name: '', topicId, partitionData: [{ index: 0, records: [batch.build()] }] }]
    const response = await client
      .at(leader)
      .ask(Produce, { transactionalId: null, acks: -1, timeoutMs: 800, topicData }, 13)
    if (response?.responses[0]?.partitionResponses[0]?.errorCode === 0) states.outcomes.set(event, 'ok')
  }
  client.close()
}

export function recreateEventLog(context: Context, create: () => Promise<string | null>): Promise<void> {
  const operator = new Operator(context, 'recreator of events')
  // A producer of chunks continues its sequence in the new topic, which looks like a gap there.
  context.recorder.refusedForGood.add(`${snapshotLog.topic}-0`)
  return repeat(context, 'event log recreation', 1500, async () => {
    await operator.deleteTopic(eventLog.topic)
    while ((await create()) !== null) await sleep(context, 100)
    context.recorder.count('topic with snapshots recreated')
  })
}

/** An operator deletes the snapshots, or only their first record, and later saves the state again. */
export function deleteSnapshots(context: Context, states: SnapshotStates): Promise<void> {
  const random = context.random.fork('deleted snapshots')
  return repeat(context, 'snapshot deletion', 800, async (client) => {
    const admin = client.admin()
    const [start] = await admin.listOffsets([{ ...snapshotLog, at: 'beginning' }])
    await admin.deleteRecords([
      { ...snapshotLog, before: random.chance(0.5) ? 'end' : (start?.offset ?? 0) + 1 },
    ])
    context.recorder.count('snapshots deleted')
    await sleep(context, random.below(600))
    await saveNewestState(client, states)
  })
}

/** An operator changes the undo period and discards the newest snapshot. The state must remain whole without it. */
export function discardSnapshots(context: Context): Promise<void> {
  const { recorder } = context
  const random = context.random.fork('discarded snapshots')
  return repeat(context, 'snapshot discard', 400, async (client) => {
    const admin = client.admin()
    if (random.chance(0.3)) {
      const configs = { 'lograft.snapshot.undo.ms': pick(['0', '200', '60000'], random) }
      await admin.alterConfigs({ type: 'topic', name: eventLog.topic }, configs)
    }
    const discarded = await client.snapshots.restore(eventLog)
    if (discarded === null) return
    const { offset, savedAtMs } = discarded
    await admin.discardSnapshot({ ...eventLog, offset })
    recorder.count('snapshot discarded')
    const [start] = await admin.listOffsets([{ ...eventLog, at: 'beginning' }])
    const newest = await client.snapshots.restore(eventLog)
    if (newest?.offset === offset && newest.savedAtMs === savedAtMs)
      recorder.violate(`discard: the snapshot at offset ${offset} is still restored`)
    if ((newest?.offset ?? 0) < (start?.offset ?? 0))
      recorder.violate(`discard: no snapshot contains the records below offset ${start?.offset}`)
  })
}

export async function saveNewestState(client: Client, { newest }: SnapshotStates): Promise<void> {
  await client.snapshots.save({ ...eventLog, offset: newest.offset, content: newest.events.join(' ') })
}

/** Stores a chunk that no description will follow. Resolves with its offset. */
export async function abandonUpload(context: Context, client: Client): Promise<number> {
  const producer = client.producer({ createTopics: false, deliveryTimeoutMs: 5000 })
  try {
    const chunk = { key: context.nextValue(), value: Buffer.alloc(2000), timestamp: -1 }
    return (await producer.send({ ...snapshotLog, ...chunk })).offset
  } finally {
    await producer.close({ timeoutMs: 0 })
  }
}
