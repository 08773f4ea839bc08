/** One run of a broker inside this process, from its start until it is stopped or killed. */
import { assert } from '../../base/assert.ts'
import { Refused } from '../../base/errors.ts'
import type { LocalBroker } from '../../broker/local-broker.ts'
import type { ApiHandler } from '../../handlers/handler.ts'
import type { World } from '../../io/world.ts'
import { type BrokerServices, type RunningBroker, type StartOptions, startBroker } from '../../main.ts'
import { ProcessClock } from '../world/process-clock.ts'
import { ProcessDisk, type SpaceLimit } from '../world/process-disk.ts'
import { ProcessNet } from '../world/process-net.ts'
import { simulatedStart } from './simulated-start.ts'

/** The parts of a broker's machine that outlast its processes. */
export interface ProcessHost {
  readonly world: World
  readonly spaceLimits: ReadonlySet<SpaceLimit>
  admitsClient(): boolean
  handlersFor(instance: BrokerProcess): readonly ApiHandler[]
  /** Resets the connections to other brokers. */
  disconnectPeers(): void
}

export class BrokerProcess {
  readonly nodeId: number
  readonly clock: ProcessClock
  readonly disk: ProcessDisk
  readonly net: ProcessNet
  /** Rejects when the start fails, and when the process ends first. */
  readonly started: Promise<RunningBroker>
  /** null until the data directory is open. */
  broker: LocalBroker | null = null
  readonly #host: ProcessHost
  readonly #interruptions = new Set<(error: Refused) => void>()
  #running: RunningBroker | null = null
  #services: BrokerServices | null = null
  #closeHttp: (() => Promise<void>) | null = null
  #stopping: Promise<void> | null = null
  #ending: Promise<void> | null = null

  constructor(options: StartOptions, host: ProcessHost) {
    const { world } = host
    this.nodeId = options.nodeId
    this.#host = host
    this.clock = new ProcessClock(world.clock)
    this.disk = new ProcessDisk(world.disk, host.spaceLimits)
    this.net = new ProcessNet(world.net, () => host.admitsClient())
    const ownWorld = { ...world, clock: this.clock, disk: this.disk, net: this.net }
    const starting = startBroker({
      ...simulatedStart(ownWorld),
      ...options,
      world: ownWorld,
      onEvent: (event) => {
        if (this.#ending === null) options.onEvent(event)
      },
      embedding: {
        handlers: host.handlersFor(this),
        opened: (broker) => {
          this.broker = broker
        },
        connected: (services) => {
          this.#services = services
        },
        serving: (closeHttp) => {
          this.#closeHttp = closeHttp
          if (this.#ending !== null) void closeHttp()
        },
      },
    })
    this.started = this.whileAlive(starting).then(
      (running) => {
        this.#running = running
        return running
      },
      async (error: unknown) => {
        await this.#end('kept')
        throw error
      },
    )
  }

  /** Whether the process is starting or serving. */
  get isAlive(): boolean {
    return this.#ending === null && this.#stopping === null
  }

  get services(): BrokerServices {
    assert(this.#services !== null, 'the broker has served')
    return this.#services
  }

  get hasEnded(): boolean {
    return this.#ending !== null
  }

  get isServing(): boolean {
    return this.isAlive && this.#running !== null
  }

  /** A promise of a killed broker never settles, so this one rejects instead. @throws Refused BROKER_NOT_AVAILABLE */
  whileAlive<T>(work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#ending === null) this.#interruptions.add(reject)
      else reject(this.#ended())
      void work.then(resolve, reject).finally(() => this.#interruptions.delete(reject))
    })
  }

  /** As SIGTERM. A process that is still starting has nothing to hand over, and ends at once. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    return this.#stopping
  }

  /** As a power failure, except that the other ends of its connections notice at once. */
  kill(): Promise<void> {
    return this.#end('lost')
  }

  async #stop(): Promise<void> {
    try {
      if (this.#running !== null && this.#ending === null) await this.whileAlive(this.#running.stop())
    } catch (error) {
      if (this.#ending === null) throw error
    } finally {
      await this.#end('kept')
    }
  }

  #end(unsynced: 'kept' | 'lost'): Promise<void> {
    this.#ending ??= this.#release(unsynced)
    return this.#ending
  }

  async #release(unsynced: 'kept' | 'lost'): Promise<void> {
    for (const interrupt of this.#interruptions) interrupt(this.#ended())
    this.#interruptions.clear()
    this.#host.disconnectPeers()
    // HTTP is outside the world of the broker, and needs its clock to close.
    await Promise.allSettled([this.net.end(), this.#closeHttp?.()])
    this.clock.end()
    await this.disk.end(unsynced)
  }

  #ended(): Refused {
    return new Refused('BROKER_NOT_AVAILABLE', `broker ${this.nodeId} was stopped or killed meanwhile`)
  }
}
