/**
 * Runs the brokers of `lograft dev`. Unlike those of a host they are equals, which start
 * together and each have an HTTP port. One that ends stays down for a while, so that a person can watch the failover.
 */
import type { Clock } from '../../io/world.ts'
import type { ChildBroker } from './child-broker.ts'
import type { BrokerEnding, ReadyBroker } from './messages.ts'
import { SupervisedBroker, stopBrokers } from './supervised-broker.ts'

export interface DevClusterOptions {
  readonly nodeIds: readonly number[]
  readonly restartDelayMs: number
  readonly clock: Pick<Clock, 'setTimer'>
  launch(nodeId: number): ChildBroker
  /** The broker is restarted unless the cluster has removed it. */
  onDown(nodeId: number, ending: BrokerEnding): void
  onRestarted(broker: ReadyBroker): void
}

export interface DevBroker extends ReadyBroker {
  readonly child: ChildBroker
}

export class DevCluster {
  /** Resolves when all brokers run, and never if the start fails. */
  readonly started: Promise<readonly DevBroker[]>
  /** Resolves when the start has failed, or no broker is left. The caller then has to call `stop` or `kill`. */
  readonly ended: Promise<BrokerEnding>
  readonly #options: DevClusterOptions
  readonly #brokers: Set<SupervisedBroker>
  /** The brokers that have been reported as down, and not yet as restarted. */
  readonly #down = new Set<SupervisedBroker>()
  #phase: 'starting' | 'running' | 'stopping' = 'starting'
  #resolveStarted: (brokers: readonly DevBroker[]) => void = () => {}
  #resolveEnded: (ending: BrokerEnding) => void = () => {}

  constructor(options: DevClusterOptions) {
    this.#options = options
    this.started = new Promise((resolve) => (this.#resolveStarted = resolve))
    this.ended = new Promise((resolve) => (this.#resolveEnded = resolve))
    this.#brokers = new Set(options.nodeIds.map((nodeId) => this.#supervise(nodeId)))
  }

  start(): void {
    for (const broker of this.#brokers) broker.start()
  }

  /** Stops all brokers, and kills those that take longer than `withinMs`. Resolves with what went wrong. */
  stop(withinMs: number): Promise<string[]> {
    this.#phase = 'stopping'
    return stopBrokers([...this.#brokers], this.#options.clock, withinMs)
  }

  /** Resolves when all processes are gone. */
  async kill(): Promise<void> {
    await this.stop(0)
  }

  #supervise(nodeId: number): SupervisedBroker {
    const { clock, launch } = this.#options
    const broker: SupervisedBroker = new SupervisedBroker({
      nodeId,
      clock,
      launch: () => launch(nodeId),
      onChange: () => this.#advance(),
      onEnded: (ending) => {
        if (this.#phase !== 'stopping') this.#restartOrEnd(broker, ending)
        this.#advance()
      },
    })
    return broker
  }

  #advance(): void {
    if (this.#phase === 'stopping') return
    const running: DevBroker[] = []
    for (const broker of this.#brokers) {
      const { state } = broker
      if (state.name !== 'running') continue
      const ready = { ...state.started, pid: state.child.pid }
      running.push({ ...ready, child: state.child })
      if (this.#down.delete(broker)) this.#options.onRestarted(ready)
    }
    if (this.#phase === 'running' || running.length < this.#brokers.size) return
    this.#phase = 'running'
    this.#resolveStarted(running)
  }

  #restartOrEnd(broker: SupervisedBroker, ending: BrokerEnding): void {
    const { nodeId } = broker
    if (ending.kind === 'removed') {
      this.#brokers.delete(broker)
      if (this.#brokers.size === 0) this.#end(ending)
    } else if (this.#phase === 'starting') {
      this.#end(
        ending.kind === 'failed' ? { ...ending, reason: `broker ${nodeId}: ${ending.reason}` } : ending,
      )
    } else {
      this.#down.add(broker)
      broker.restartLater(this.#options.restartDelayMs)
    }
    if (this.#phase === 'running') this.#options.onDown(nodeId, ending)
  }

  #end(ending: BrokerEnding): void {
    this.#phase = 'stopping'
    this.#resolveEnded(ending)
  }
}
