/** A process with the client library on a machine of its own, which can be paused and can crash. */
import type { Client } from '../../../client/client.ts'
import type { Net } from '../../../src/io/world.ts'
import { ProcessClock } from '../../../src/testkit/world/process-clock.ts'
import type { SimNet } from '../../../src/testkit/world/sim-net.ts'
import { type Context, pick, sleep } from '../context.ts'
import { clientOf } from '../workloads/producers.ts'
import { type Tap, tapConnection } from './wire-tap.ts'

export interface GroupContext extends Context {
  readonly hosts: Pick<SimNet, 'pause' | 'resume' | 'kill' | 'powerOff'>
}

export class ClientProcess {
  readonly name: string
  readonly client: Client
  readonly clock: ProcessClock
  /** The network of the process. The checkers observe its traffic. */
  readonly net: Net
  /** Closes anything that the process runs apart from `client`. */
  onStop: (() => Promise<void>) | null = null
  hasEnded = false
  readonly #context: GroupContext

  constructor(context: GroupContext, name: string, taps: readonly Tap[]) {
    this.#context = context
    this.name = name
    this.clock = new ProcessClock(context.clock)
    const net = context.netOf(name)
    const connect: Net['connect'] = async (options) => {
      const connection = await net.connect(options)
      tapConnection(connection, taps, this.clock)
      return connection
    }
    this.net = { connect, listen: net.listen.bind(net) }
    this.client = clientOf({ ...context, clock: this.clock, netOf: () => this.net }, name)
    this.#trace('starts')
  }

  /** Notes an error that ends the loop of the application, which then exits. */
  async fail(error: unknown): Promise<void> {
    const { code } = error as { code?: string }
    if (code === undefined) throw error
    this.#context.recorder.count(`group process ${code}`)
    this.#trace(`fails: ${String(error)}`)
    await this.stop()
  }

  /** Lets the process run for a while. Unless the workloads end first, it then pauses, stops or crashes. */
  async disturb(random: Context['random'], pauseMsMax: number): Promise<void> {
    const { hosts, recorder } = this.#context
    await sleep(this.#context, 100 + random.below(1500))
    if (this.hasEnded || this.#context.isStopping) return
    const fate = pick(['pause', 'pause', 'stop', 'stop', 'stop', 'kill', 'powerOff'] as const, random)
    recorder.count(`group process: ${fate}`)
    this.#trace(fate)
    if (fate === 'stop') return await this.stop()
    if (fate !== 'pause') return this.end(fate)
    this.clock.pause()
    hosts.pause(this.name)
    await sleep(this.#context, random.below(pauseMsMax))
    this.#trace('continues')
    this.clock.resume()
    hosts.resume(this.name)
  }

  async stop(): Promise<void> {
    const closed = this.onStop?.() ?? this.client.close({ timeoutMs: 500 }).catch(() => {})
    await Promise.race([closed, sleep(this.#context, 1000)])
    this.end('kill')
  }

  /** After `powerOff` the brokers do not learn that its connections are gone. */
  end(how: 'kill' | 'powerOff'): void {
    if (this.hasEnded) return
    this.hasEnded = true
    this.clock.end()
    this.#context.hosts[how](this.name)
    this.#trace('has ended')
  }

  #trace(what: string): void {
    this.#context.recorder.trace(`${this.name} ${what}`)
  }
}

/**
 * The processes of one group. Each slot has one at a time, and disturbs it until the workloads end. From then on it
 * only replaces one that fails, so the group lives through the healing and the restart of all brokers.
 */
export class Slots {
  readonly #context: GroupContext
  readonly #processes = new Set<ClientProcess>()
  #isClosed = false

  constructor(context: GroupContext) {
    this.#context = context
  }

  /** Resolves when the workloads end. */
  async run(slot: string, pauseMsMax: number, start: (name: string) => ClientProcess): Promise<void> {
    const context = this.#context
    const random = context.random.fork(`${slot} fates`)
    const next = (): ClientProcess => {
      const process = start(`${slot}.${this.#processes.size}`)
      this.#processes.add(process)
      return process
    }
    let process = next()
    while (!context.isStopping) {
      await process.disturb(random, pauseMsMax)
      if (!process.hasEnded) continue
      await sleep(context, random.below(300))
      process = next()
    }
    const supervise = (): void => {
      if (this.#isClosed) return
      if (process.hasEnded) process = next()
      context.clock.setTimer(200, supervise)
    }
    supervise()
  }

  close(): void {
    this.#isClosed = true
    this.killAll()
  }

  /** Until `close`, each slot then starts its next process. */
  killAll(): void {
    for (const process of this.#processes) process.end('kill')
  }
}
