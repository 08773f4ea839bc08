/** A Kafka client whose connections go through the gateway, for one origin. It can also append conditionally. */
import { Client, ConnectFailed, type Logger, type Transport } from '../../client/client.ts'
import {
  type CancellationScope,
  type ClientSettings,
  formatAddress,
  type Isolation,
  type Stream,
  settingsOf,
} from '../../client/internal.ts'
import { Faulted, messageOf } from '../base/errors.ts'
import type { BrokerEvent, EventName } from '../base/event.ts'
import type { RequestOrigin } from '../base/request-origin.ts'
import type { Connection } from '../io/world.ts'
import { BatchProducer } from './batch-producer.ts'
import { type Gateway, localAddress } from './gateway.ts'
import { GatewayLeaders } from './leaders.ts'
import { TopicReader } from './topic-reader.ts'

export interface GatewayClientOptions {
  readonly origin: RequestOrigin
  readonly clientId: string
  /** The name of the events that hold the client's log. */
  readonly event: Extract<EventName, `${string}.client`>
  readonly onEvent: (event: BrokerEvent) => void
}

export class GatewayClient extends Client {
  readonly batches: BatchProducer
  readonly #gateway: Gateway
  readonly #settings: ClientSettings
  readonly #throttle: { untilMs: number }

  constructor(gateway: Gateway, { origin, clientId, event, onEvent }: GatewayClientOptions) {
    const report = (level: BrokerEvent['level']) => (details: object, message: string) =>
      onEvent({ level, event, message, ...details })
    const logger: Logger = {
      debug: report('debug'),
      info: report('info'),
      warn: report('warn'),
      error: report('error'),
    }
    const throttle = { untilMs: 0 }
    const onThrottled = (api: string, throttleTimeMs: number): void => {
      // Ignore a throttled Fetch: a consumer has connections of its own, so its quota delays nothing else.
      if (api === 'Fetch') return
      throttle.untilMs = Math.max(throttle.untilMs, gateway.runtime.clock.monotonic() + throttleTimeMs)
    }
    const options = {
      bootstrap: formatAddress(localAddress),
      clientId,
      logger,
      transport: { ...transportOf(gateway, origin), onThrottled },
    }
    super(options)
    this.#gateway = gateway
    this.#settings = settingsOf(options)
    this.batches = new BatchProducer(gateway, this.#settings)
    this.#throttle = throttle
  }

  /** How long a request may have to wait because this client has exceeded a quota. */
  get throttledMs(): number {
    return Math.max(0, this.#throttle.untilMs - this.#gateway.runtime.clock.monotonic())
  }

  /** The reader lives until `scope` is cancelled. @throws KafkaError UNKNOWN_TOPIC_OR_PARTITION */
  async openTopic(name: string, isolation: Isolation, scope: CancellationScope): Promise<TopicReader> {
    const leaders = new GatewayLeaders(this.#gateway, this.#settings, scope)
    return new TopicReader(leaders, scope, await leaders.findTopic(name, false), isolation)
  }

  override close(options: { timeoutMs?: number } = {}): Promise<void> {
    this.batches.close()
    return super.close(options)
  }
}

function transportOf(gateway: Gateway, origin: RequestOrigin): Transport {
  const connect: Transport['net']['connect'] = async ({ host, port }) => {
    try {
      return streamOf(await gateway.connect({ host, port }, origin))
    } catch (cause) {
      if (!(cause instanceof Faulted)) throw cause
      throw new ConnectFailed(gateway.nameOf({ host, port }), `cannot be reached: ${messageOf(cause)}`, {
        cause,
      })
    }
  }
  return {
    ...gateway.runtime,
    net: { connect },
    localBroker: localAddress,
    nameOf: (address) => gateway.nameOf(address),
  }
}

function streamOf(connection: Connection): Stream {
  const stream: Stream = {
    onData: () => {},
    onClose: () => {},
    onDrain: () => {},
    write: (buffers) => connection.write(buffers),
    destroy: () => connection.destroy(),
  }
  // Copy the chunk, because the client keeps slices of it and the broker's sockets read into shared memory.
  connection.onData = (chunk) => stream.onData(Buffer.from(chunk))
  connection.readInto = () => null
  connection.onClose = (fault) => stream.onClose(fault)
  connection.onDrain = () => stream.onDrain()
  return stream
}
