/**
 * Event-sourced applications with a topic of their own. Each restores the newest snapshot, applies the events that
 * follow, saves its state now and then, and dies at any moment. Saves overlap and reuse their buffer. Whatever
 * else happens (snapshot-hazards.ts), an application has the whole state or gets an error.
 */
import type { Client, Producer } from '../../../client/client.ts'
import type { RestoredSnapshot } from '../../../client/snapshots/snapshot.ts'
import type { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { ClusterClient } from '../cluster-client.ts'
import { type Context, sleep } from '../context.ts'
import type { SnapshotsPlan } from '../plan.ts'
import { tieredConfigs } from '../tiering/configs.ts'
import { createTopic } from './probes.ts'
import { clientOf } from './producers.ts'
import {
  abandonUpload,
  deleteSnapshots,
  discardSnapshots,
  eventLog,
  produceByTopicId,
  recreateEventLog,
  repeat,
  saveNewestState,
  snapshotLog,
  writeEventTransactions,
} from './snapshot-hazards.ts'
import { SnapshotStates, type State } from './snapshot-states.ts'

const { topic } = eventLog

export class SnapshotWorkload {
  readonly #context: Context
  readonly #plan: SnapshotsPlan
  readonly #states: SnapshotStates
  /** The offset of a chunk that was abandoned after the workloads had ended. */
  #abandoned: number | null = null
  #checks = 0

  constructor(context: Context, plan: SnapshotsPlan) {
    this.#context = context
    this.#plan = plan
    this.#states = new SnapshotStates(context)
  }

  /** Resolves with the error, or null. */
  async createTopic(): Promise<string | null> {
    const client = new ClusterClient(this.#context, 'creator of events')
    const configs = [
      { name: 'cleanup.policy', value: 'snapshot' },
      { name: 'lograft.snapshot.undo.ms', value: '0' },
      { name: 'lograft.snapshot.keep', value: String(this.#plan.kept) },
      ...Object.entries(tieredConfigs(this.#context.plan, { 'segment.bytes': '1024' })).map(
        ([name, value]) => ({ name, value }),
      ),
    ]
    const rest = { numPartitions: 1, replicationFactor: this.#plan.replicas, assignments: [] as [], configs }
    const problem = await createTopic(client, { name: topic, ...rest })
    client.close()
    return problem
  }

  start(): Promise<void>[] {
    const applications = Array.from({ length: this.#plan.applications }, (_, i) =>
      this.#run(`application-${i}`),
    )
    const [context, states, { hazards }] = [this.#context, this.#states, this.#plan]
    if (hazards.includes('recreation')) {
      return [
        ...applications,
        produceByTopicId(context, states),
        recreateEventLog(context, () => this.createTopic()),
      ]
    }
    const running = [...applications, this.#produce()]
    if (hazards.includes('transactions')) running.push(writeEventTransactions(context, states))
    if (hazards.includes('deletion')) running.push(deleteSnapshots(context, states))
    if (hazards.includes('undo')) running.push(discardSnapshots(context))
    if (hazards.includes('abandonment'))
      running.push(repeat(context, 'abandoned upload', 600, (client) => abandonUpload(context, client)))
    return running
  }

  #produce(): Promise<void> {
    let producer: Producer | null = null
    let number = 0
    return repeat(this.#context, 'events', 30, async (client) => {
      const value = `e${number++}`
      producer ??= client.producer()
      await producer.send({ ...eventLog, value })
      this.#states.outcomes.set(value, 'ok')
    })
  }

  async #run(name: string): Promise<void> {
    const context = this.#context
    const random = context.random.fork(name)
    for (let start = 1; !context.isStopping; start++) {
      const process = `${name}.${start}`
      const client = clientOf(context, process)
      // A deleted snapshot only concerns applications that start.
      const lifeMsMax = this.#plan.hazards.includes('deletion') ? 600 : 3000
      const endsMs = context.clock.monotonic() + 200 + random.below(lifeMsMax)
      const timer = context.clock.setTimer(100, function check() {
        if (!context.isStopping && context.clock.monotonic() < endsMs) context.clock.setTimer(100, check)
        else void client.close({ timeoutMs: 0 }).catch(() => {})
      })
      await this.#apply(process, client, random).catch((error: { code?: string; message?: string }) => {
        context.recorder.count(`application ${error.code ?? String(error)}`)
        context.recorder.trace(`${process} ended: ${error.message}`)
      })
      timer.cancel()
      await client.close({ timeoutMs: 0 }).catch(() => {})
      await sleep(context, random.below(100))
    }
  }

  /** Applies events until the client is closed or fails. */
  async #apply(process: string, client: Client, random: SeededRandom): Promise<void> {
    const state: State = { offset: 0, events: [] }
    const consumer = await client.snapshots.consumer({
      topics: [topic],
      fetchWaitMs: 100,
      isolation: 'read_committed',
      restore: (snapshot) => this.#restore(process, snapshot, state),
    })
    // Frequent snapshots would remove abandoned uploads before the timeout does, and replace deleted ones at once.
    const isRare = this.#plan.hazards.some((hazard) => hazard === 'abandonment' || hazard === 'deletion')
    const saveChance = isRare ? 0.01 : 0.1
    for await (const { offset, value } of consumer) {
      this.#applyEvent(process, state, offset, String(value))
      if (!random.chance(saveChance)) continue
      const saved = this.#save(process, client, state, random.chance(0.3) ? random.below(400) : 0)
      if (random.chance(0.7)) await saved
    }
  }

  async #restore(process: string, { offset, content }: RestoredSnapshot, state: State): Promise<void> {
    const chunks: Buffer[] = []
    for await (const chunk of content) chunks.push(chunk)
    state.offset = offset
    state.events = Buffer.concat(chunks).toString().split(' ').filter(Boolean)
    this.#context.recorder.count('snapshot restored')
    this.#context.recorder.trace(`${process} restored ${offset}`)
    this.#states.check(process, state)
  }

  #applyEvent(process: string, state: State, offset: number, event: string): void {
    // Markers and aborted records take offsets, too.
    if (this.#plan.hazards.includes('transactions') ? offset < state.offset : offset !== state.offset)
      this.#context.recorder.violate(`${process}: event ${offset} follows a state at offset ${state.offset}`)
    state.events.push(event)
    state.offset = offset + 1
    this.#states.check(process, state)
  }

  /** Streams the state through one small buffer, and pauses before its end. */
  async #save(process: string, client: Client, { offset, events }: State, pauseMs: number): Promise<void> {
    const context = this.#context
    const { recorder } = context
    const bytes = Buffer.from(events.join(' '))
    async function* content() {
      const buffer = Buffer.alloc(256)
      for (let at = 0; at < bytes.length; at += buffer.length)
        yield buffer.subarray(0, bytes.copy(buffer, 0, at))
      if (pauseMs > 0) await sleep(context, pauseMs)
    }
    try {
      await client.snapshots.save({ ...eventLog, offset, content: content() })
      recorder.count('snapshot saved')
      recorder.trace(`${process} saved ${offset}`)
    } catch (error) {
      const { code = String(error), message } = error as { code?: string; message?: string }
      recorder.count(`snapshot ${code}`)
      recorder.trace(`${process} did not save ${offset}: ${message}`)
      // The application has read up to this offset, so it is stable.
      if (code === 'OFFSET_OUT_OF_RANGE' && message?.includes('is above') === true)
        recorder.violate(`${process}: ${message}`)
    }
  }

  /** Restores the state a last time, which must contain every acknowledged event once. */
  async check(): Promise<string | null> {
    // The name seeds the ids of the client's uploads, which must not repeat.
    const client = clientOf(this.#context, `final application.${++this.#checks}`)
    try {
      return (await this.#settle(client)) ?? (await this.#checkState(client))
    } catch (error) {
      return String(error)
    } finally {
      await client.close({ timeoutMs: 500 }).catch(() => {})
    }
  }

  /** Undoes what the hazards have left. Resolves with what is still to happen, or null. */
  async #settle(client: Client): Promise<string | null> {
    const { hazards } = this.#plan
    const admin = client.admin()
    // A deletion that timed out may have taken effect after the last creation.
    if (hazards.includes('recreation')) return await this.createTopic()
    if (hazards.includes('deletion')) await saveNewestState(client, this.#states).catch(() => {})
    if (hazards.includes('abandonment')) {
      this.#abandoned ??= await abandonUpload(this.#context, client)
      const [start] = await admin.listOffsets([{ ...snapshotLog, at: 'beginning' }])
      if ((start?.offset ?? 0) <= this.#abandoned) return 'an abandoned upload is not removed'
    }
    return null
  }

  async #checkState(client: Client): Promise<string | null> {
    const state: State = { offset: 0, events: [] }
    const [end] = await client.admin().listOffsets([{ ...eventLog, at: 'end' }])
    const [described] = await client.admin().describeTopics([topic])
    const consumer = await client.snapshots.consumer({
      topics: [topic],
      stopAtEnd: true,
      isolation: 'read_committed',
      restore: (snapshot) => this.#restore('final', snapshot, state),
    })
    consumer.stopAtOpenTransactions()
    for await (const { offset, value } of consumer) this.#applyEvent('final', state, offset, String(value))
    if ((consumer.positions[0]?.position ?? 0) < (end?.offset ?? 0)) return 'a transaction is open'
    this.#states.checkFinal(state, described?.topicId ?? '')
    return null
  }
}
