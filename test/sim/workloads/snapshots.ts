/**
 * Event-sourced applications with a topic of their own. Each restores the newest snapshot, applies the events that
 * follow, saves its state now and then, and dies at any moment.
 */
import type { Client } from '../../../client/client.ts'
import type { RestoredSnapshot } from '../../../client/snapshots/snapshots.ts'
import type { SeededRandom } from '../../../src/sim/seeded-random.ts'
import { ClusterClient } from '../cluster-client.ts'
import { type Context, sleep } from '../context.ts'
import type { SnapshotsPlan } from '../plan.ts'
import { createTopic } from './probes.ts'
import { clientOf } from './producers.ts'

const topic = 'events'
const events = { topic, partition: 0 }

/** All events below an offset, in order. */
interface State {
  offset: number
  events: string[]
}

export class SnapshotWorkload {
  readonly #context: Context
  readonly #plan: SnapshotsPlan
  readonly #acknowledged = new Set<string>()
  /** What the first application has found as the state at an offset. It must be the same for all others. */
  readonly #states = new Map<number, string>()

  constructor(context: Context, plan: SnapshotsPlan) {
    this.#context = context
    this.#plan = plan
  }

  /** Resolves with the error, or null. */
  async createTopic(): Promise<string | null> {
    const client = new ClusterClient(this.#context, 'creator of events')
    const configs = [
      { name: 'cleanup.policy', value: 'snapshot' },
      { name: 'lograft.snapshot.keep', value: String(this.#plan.kept) },
      { name: 'segment.bytes', value: '1024' },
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
    return [this.#produce('events'), ...applications]
  }

  async #produce(name: string): Promise<void> {
    const context = this.#context
    const random = context.random.fork(name)
    const client = clientOf(context, name)
    const producer = client.producer()
    for (let number = 0; !context.isStopping; number++) {
      const value = `e${number}`
      await producer.send({ ...events, value }).then(
        () => this.#acknowledged.add(value),
        (error: { code?: string }) => context.recorder.count(`event ${error.code ?? String(error)}`),
      )
      await sleep(context, random.below(30))
    }
    await client.close({ timeoutMs: 500 }).catch(() => {})
  }

  async #run(name: string): Promise<void> {
    const context = this.#context
    const random = context.random.fork(name)
    for (let start = 1; !context.isStopping; start++) {
      const process = `${name}.${start}`
      const client = clientOf(context, process)
      const endsMs = context.clock.monotonic() + 200 + random.below(3000)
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
      restore: (snapshot) => this.#restore(process, snapshot, state),
    })
    for await (const { offset, value } of consumer) {
      this.#applyEvent(process, state, offset, String(value))
      if (random.chance(0.1)) await this.#save(process, client, state)
    }
  }

  async #restore(process: string, { offset, content }: RestoredSnapshot, state: State): Promise<void> {
    const chunks: Buffer[] = []
    for await (const chunk of content) chunks.push(chunk)
    state.offset = offset
    state.events = Buffer.concat(chunks).toString().split(' ').filter(Boolean)
    this.#context.recorder.count('snapshot restored')
    this.#context.recorder.trace(`${process} restored ${offset}`)
    this.#check(process, state)
  }

  #applyEvent(process: string, state: State, offset: number, event: string): void {
    if (offset !== state.offset)
      this.#context.recorder.violate(`${process}: event ${offset} follows a state at offset ${state.offset}`)
    state.events.push(event)
    state.offset = offset + 1
    this.#check(process, state)
  }

  #check(process: string, { offset, events }: State): void {
    const found = events.join(' ')
    const before = this.#states.get(offset) ?? found
    this.#states.set(offset, before)
    if (before !== found)
      this.#context.recorder.violate(
        `${process}: the state at offset ${offset} was [${before}] and is [${found}]`,
      )
  }

  async #save(process: string, client: Client, { offset, events }: State): Promise<void> {
    const { recorder } = this.#context
    try {
      await client.snapshots.save({ topic, partition: 0, offset, content: events.join(' ') })
      recorder.count('snapshot saved')
      recorder.trace(`${process} saved ${offset}`)
    } catch (error) {
      const { code = String(error), message } = error as { code?: string; message?: string }
      recorder.count(`snapshot ${code}`)
      recorder.trace(`${process} did not save ${offset}: ${message}`)
      // The application has read up to this offset, so it is committed.
      if (code === 'OFFSET_OUT_OF_RANGE') recorder.violate(`${process}: ${message}`)
    }
  }

  /** Restores the state a last time, which must contain every acknowledged event once. */
  async check(): Promise<string | null> {
    const client = clientOf(this.#context, 'final application')
    const state: State = { offset: 0, events: [] }
    try {
      const consumer = await client.snapshots.consumer({
        topics: [topic],
        stopAtEnd: true,
        restore: (snapshot) => this.#restore('final', snapshot, state),
      })
      for await (const { offset, value } of consumer) this.#applyEvent('final', state, offset, String(value))
    } catch (error) {
      return String(error)
    } finally {
      await client.close({ timeoutMs: 500 }).catch(() => {})
    }
    const found = new Set(state.events)
    const missing = [...this.#acknowledged].filter((event) => !found.has(event))
    if (missing.length > 0) this.#context.recorder.violate(`the state lacks ${missing.join(' ')}`)
    const remembersProducers = this.#context.plan.expiry.producerMs === null
    if (remembersProducers && found.size < state.events.length)
      this.#context.recorder.violate('the state contains an event twice')
    return null
  }
}
