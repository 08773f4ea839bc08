/**
 * Runs the brokers of one host as one service (docs/internals/client-and-tools.md#several-brokers-on-a-host).
 *
 *     starting ──► running ──► stopping
 *
 * The first broker and those that have data start together, because any of them may be a controller. New ones follow
 * when the first has joined its cluster and can tell which ids are free. Until all are ready, a failure of one is a
 * failure of the start. Afterwards a broker that ends is restarted, unless the cluster has removed it.
 */
import type { BrokerEvent } from '../../base/event.ts'
import type { Readiness } from '../../broker/readiness/readiness.ts'
import type { BrokerScrape } from '../../broker/status.ts'
import { withTimeout } from '../../io/waiting.ts'
import type { Clock } from '../../io/world.ts'
import type { Figures } from '../../main.ts'
import type { ChildBroker } from './child-broker.ts'
import { CallFailed } from './ipc-channel.ts'
import { idForSlot, type StoredBrokers, slotOf } from './layout.ts'
import type { BrokerEnding, ReadyBroker } from './messages.ts'
import { SupervisedBroker, stopBrokers, unlessCallFails } from './supervised-broker.ts'

export interface SupervisorOptions {
  readonly firstId: number
  readonly count: number
  readonly stored: StoredBrokers
  readonly clock: Pick<Clock, 'setTimer'>
  launch(nodeId: number, servesHttp: boolean): ChildBroker
  /** Moves away the directory of a further broker that has left the cluster. */
  setAside(nodeId: number): void
  readonly onEvent: (event: BrokerEvent) => void
}

/** Below Prometheus' default timeout of 10 s, so that one slow broker does not cost the metrics of all. */
const scrapeTimeoutMs = 8000

export class Supervisor {
  /** Resolves with the brokers in the order of their slots, and never if the start fails. */
  readonly ready: Promise<readonly ReadyBroker[]>
  /** Resolves when the host cannot continue, or has no broker left. The caller then has to call `stop`. */
  readonly ended: Promise<BrokerEnding>
  readonly #options: SupervisorOptions
  /** By slot. A broker that the cluster has removed is deleted. */
  readonly #brokers = new Map<number, SupervisedBroker>()
  #phase: 'starting' | 'running' | 'stopping' = 'starting'
  /** What the first broker has to tell before new ones can start: the ids that they must not take. */
  #survey: 'due' | 'asked' | Set<number> = 'due'
  /** The process that was last told the host's readiness, and what it was told. */
  #published: { readonly child: ChildBroker; readonly status: string } | null = null
  #scraping: Promise<BrokerScrape[]> | null = null
  #resolveReady: (brokers: readonly ReadyBroker[]) => void = () => {}
  #resolveEnded: (ending: BrokerEnding) => void = () => {}

  constructor(options: SupervisorOptions) {
    this.#options = options
    this.ready = new Promise((resolve) => (this.#resolveReady = resolve))
    this.ended = new Promise((resolve) => (this.#resolveEnded = resolve))
  }

  start(): void {
    for (const nodeId of [this.#options.firstId, ...this.#options.stored.kept]) this.#add(nodeId)
  }

  /** Stops all brokers, and kills those that take longer than `withinMs`. Resolves with what went wrong. */
  stop(withinMs: number): Promise<string[]> {
    this.#phase = 'stopping'
    this.#publishReadiness()
    return stopBrokers(this.#inOrder(), this.#options.clock, withinMs)
  }

  /** The host is ready when all its brokers are, because a rolling restart takes the next host down as a whole. */
  get readiness(): Readiness {
    if (this.#phase === 'stopping') return { isReady: false, status: 'stopping' }
    const brokers = this.#inOrder().filter(({ readiness }) => !readiness.isReady)
    // Name one that does not respond, if there is one, because the others may only be waiting for it.
    const unready = brokers.find(({ isResponding }) => !isResponding) ?? brokers[0]
    if (unready !== undefined)
      return { isReady: false, status: `broker ${unready.nodeId}: ${unready.readiness.status}` }
    return this.#phase === 'running'
      ? { isReady: true, status: 'ready' }
      : { isReady: false, status: 'starting' }
  }

  /** Concurrent callers share one result, so that a flood of scrapes cannot crowd out the checks of the brokers. */
  scrape(): Promise<BrokerScrape[]> {
    this.#scraping ??= this.#scrapeAll().finally(() => (this.#scraping = null))
    return this.#scraping
  }

  #scrapeAll(): Promise<BrokerScrape[]> {
    return Promise.all(
      this.#inOrder().map(async ({ nodeId, restarts, state }) => {
        if (state.name !== 'running') return { nodeId, restarts, text: null }
        const scraped = unlessCallFails(state.child.call('metrics'))
        return {
          nodeId,
          restarts,
          text: await withTimeout(this.#options.clock, scraped, scrapeTimeoutMs, () => null),
        }
      }),
    )
  }

  /** Calls back for each running broker, as soon as it has responded. */
  requestFigures(onFigures: (nodeId: number, figures: Figures) => void): void {
    for (const { nodeId, state } of this.#inOrder()) {
      if (state.name !== 'running') continue
      void unlessCallFails(state.child.call('figures')).then(
        (figures) => figures && onFigures(nodeId, figures),
      )
    }
  }

  #inOrder(): SupervisedBroker[] {
    return [...this.#brokers].sort(([a], [b]) => a - b).map(([, broker]) => broker)
  }

  /** The broker that has the HTTP port: the first, unless the cluster has removed it. */
  get #front(): SupervisedBroker | undefined {
    return this.#inOrder()[0]
  }

  #add(nodeId: number): void {
    const { clock, launch } = this.#options
    const broker: SupervisedBroker = new SupervisedBroker({
      nodeId,
      clock,
      launch: () => launch(nodeId, broker === this.#front),
      onChange: () => this.#advance(),
      onEnded: (ending) => {
        if (this.#phase === 'stopping') return
        if (ending.kind === 'removed') this.#remove(broker, ending)
        else this.#restartOrEnd(broker, ending)
        this.#advance()
      },
    })
    this.#brokers.set(slotOf(nodeId), broker)
    broker.start()
  }

  #advance(): void {
    if (this.#phase === 'starting') this.#continueStart()
    this.#publishReadiness()
  }

  #continueStart(): void {
    const { firstId, count } = this.#options
    // A host whose first broker was removed is being emptied, and gets no new brokers.
    const first = this.#brokers.get(0)?.state
    if (first !== undefined) {
      if (first.name === 'running' && this.#survey === 'due') void this.#surveyCluster(first.child)
      if (typeof this.#survey === 'string') return
      for (let slot = 1; slot < count; slot++)
        if (!this.#brokers.has(slot)) this.#add(idForSlot(firstId, slot, this.#survey))
    }
    const ready = this.#inOrder().flatMap(({ state }) =>
      state.name === 'running' ? [{ ...state.started, pid: state.child.pid }] : [],
    )
    if (ready.length < this.#brokers.size) return
    this.#phase = 'running'
    this.#resolveReady(ready)
  }

  /** Removes the surplus brokers from the cluster, and learns which ids new ones may take. */
  async #surveyCluster(first: ChildBroker): Promise<void> {
    const { stored, count } = this.#options
    this.#survey = 'asked'
    try {
      const { holding, unknown } = await first.call('removeBrokers', stored.surplus)
      if (unknown.length > 0)
        return this.#end({ kind: 'failed', reason: unknownReason(unknown), isPermanent: true })
      if (holding.length > 0)
        return this.#end({ kind: 'failed', reason: undrainedReason(holding, count), isPermanent: true })
      for (const nodeId of stored.surplus) this.#options.setAside(nodeId)
      this.#survey = new Set(await first.call('unusableIds'))
      this.#advance()
    } catch (error) {
      if (!(error instanceof CallFailed)) throw error
      const reason = `the brokers of this host cannot be compared with those of its cluster: ${error.message}`
      this.#end({ kind: 'failed', reason, isPermanent: false })
    }
  }

  #restartOrEnd(broker: SupervisedBroker, ending: Exclude<BrokerEnding, { kind: 'removed' }>): void {
    const { nodeId } = broker
    const isHopeless = ({ state }: SupervisedBroker): boolean =>
      state.name === 'down' && state.ending.kind === 'failed' && state.ending.isPermanent
    if (ending.kind === 'failed' && (this.#phase === 'starting' || this.#inOrder().every(isHopeless))) {
      this.#end({ ...ending, reason: `broker ${nodeId}: ${ending.reason}` })
      return
    }
    const delayMs = broker.restartLater()
    const what = ending.kind === 'failed' ? `has failed: ${ending.reason}` : 'has stopped'
    const message = `broker ${nodeId} ${what}. It is restarted in ${delayMs / 1000} s`
    const level = ending.kind === 'failed' ? 'error' : 'info'
    this.#options.onEvent({ level, event: 'host.broker.restarting', message, node: nodeId, delayMs })
  }

  #remove(broker: SupervisedBroker, ending: Extract<BrokerEnding, { kind: 'removed' }>): void {
    const { nodeId } = broker
    const wasFront = broker === this.#front
    this.#brokers.delete(slotOf(nodeId))
    if (typeof this.#survey !== 'string') this.#survey.add(nodeId)
    const next = this.#front
    if (nodeId !== this.#options.firstId) this.#options.setAside(nodeId)
    else if (next !== undefined) {
      const message = `broker ${nodeId} has left the cluster. Keep the data directory: brokers/ in it has the data of the others`
      this.#options.onEvent({ level: 'warn', event: 'host.broker.removed', message, node: nodeId })
    }
    if (next === undefined) {
      const { reason } = ending
      this.#end(this.#phase === 'starting' ? { kind: 'failed', reason, isPermanent: true } : ending)
    } else if (wasFront) {
      // Restart the next broker so that it takes over the HTTP port, which a broker opens only when it starts.
      void next.stopProcess()
    }
  }

  #end(ending: BrokerEnding): void {
    if (this.#phase === 'stopping') return
    this.#phase = 'stopping'
    this.#resolveEnded(ending)
  }

  #publishReadiness(): void {
    const state = this.#front?.state
    if (state === undefined || state.name === 'down') return
    const { readiness } = this
    if (this.#published?.child === state.child && this.#published.status === readiness.status) return
    this.#published = { child: state.child, status: readiness.status }
    void unlessCallFails(state.child.call('setHostReadiness', readiness))
  }
}

function undrainedReason(holding: readonly number[], count: number): string {
  const needed = Math.max(...holding.map(slotOf)) + 1
  const subject = holding.length === 1 ? `broker ${holding[0]} holds` : `brokers ${holding.join(', ')} hold`
  const commands = holding.map((nodeId) => `\`lograft cluster drain ${nodeId}\``).join(' and ')
  return (
    `${subject} replicas in this data directory, and would not run with --brokers ${count}: start with --brokers ` +
    `${needed}. To shrink the host, run ${commands} before you lower the number`
  )
}

function unknownReason(unknown: readonly number[]): string {
  const paths = unknown.map((nodeId) => `brokers/${nodeId}`).join(', ')
  return (
    `the data directory has partitions in ${paths}, which the cluster does not know, so the first broker's files ` +
    `may be an older copy: restore the whole data directory from one moment, or move ${paths} away`
  )
}
