/** Runs either library in `simulate`. kafkajs reaches the simulated network through its option `socketFactory`. */
import { EventEmitter } from 'node:events'
import { createRequire } from 'node:module'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import type { ISocketFactory, Kafka, KafkaConfig } from 'kafkajs'
import { defaultTransport, type Stream, type Transport } from '../../../client/base/transport.ts'
import type { SimulateOptions } from '../../../src/testkit/simulate/testing.ts'
import { type Stage, simulated } from '../simulated.ts'
import { type Library, originalPath } from './libraries.ts'

export interface KafkaStage extends Stage {
  readonly library: Library
  readonly kafka: Kafka
  kafkaWith(this: void, config: Partial<KafkaConfig>, library?: Library): Kafka
  /** Kills the broker, and resolves when it serves again. */
  outage(this: void, ms: number): Promise<void>
}

const requestQueue: { scheduleCheckPendingRequests: () => void } = createRequire(import.meta.url)(
  join(originalPath, 'src/network/requestQueue'),
).prototype

const socketFactory: ISocketFactory = ({ host, port, onConnect }) => {
  let stream: Stream | undefined
  const socket = Object.assign(new EventEmitter(), {
    write: (bytes: Buffer) => stream?.write([bytes]),
    end() {
      if (stream === undefined) return
      stream.onClose = () => {}
      stream.destroy()
    },
    unref() {},
  })
  defaultTransport()
    .net.connect({ host, port, timeoutMs: 1_000 })
    .then(
      (connected) => {
        stream = connected
        stream.onData = (bytes) => socket.emit('data', bytes)
        stream.onClose = (fault) => socket.emit(fault === null ? 'end' : 'error', fault)
        onConnect()
      },
      (error: unknown) => socket.emit('error', error),
    )
  return socket as unknown as Socket
}

/** Delays all that later connections of either library receive, until the simulation ends. */
export function slowDownNetwork(roundTripMs: number): void {
  const base = defaultTransport()
  const { net } = base
  const later = (event: () => void): void => void base.clock.setTimer(roundTripMs, event)
  const connect: Transport['net']['connect'] = async (options) => {
    const far = await net.connect(options)
    const near: Stream = {
      onData() {},
      onClose() {},
      onDrain() {},
      write: (buffers) => far.write(buffers),
      destroy: () => far.destroy(),
    }
    far.onData = (chunk) => {
      const copy = Buffer.from(chunk)
      later(() => near.onData(copy))
    }
    far.onClose = (fault) => later(() => near.onClose(fault))
    far.onDrain = () => near.onDrain()
    return near
  }
  Object.assign(base, { net: { connect } })
}

/** The built-in codec of kafkajs runs in the thread pool, for which a simulation does not wait. */
export async function withSynchronousGzip<T>(library: Library, work: () => Promise<T>): Promise<T> {
  const { CompressionCodecs: codecs, CompressionTypes: types } = library
  const builtIn = codecs[types.GZIP]
  codecs[types.GZIP] = () => ({ compress: async ({ buffer }: { buffer: Buffer }) => gzipSync(buffer) })
  try {
    return await work()
  } finally {
    codecs[types.GZIP] = builtIn
  }
}

export async function simulatedWith<T>(
  library: Library,
  options: Omit<SimulateOptions, 'seeds'>,
  scenario: (stage: KafkaStage) => Promise<T>,
): Promise<T> {
  // Each connection of kafkajs polls for the end of throttling every millisecond, which would take most of the CPU time.
  const { scheduleCheckPendingRequests } = requestQueue
  requestQueue.scheduleCheckPendingRequests = () => {}
  try {
    const { value } = await simulated(options, (stage) => {
      const { bootstrap, brokers } = stage.cluster
      const kafkaWith = (config: Partial<KafkaConfig>, chosen = library): Kafka =>
        new chosen.Kafka({ brokers: [...bootstrap], logLevel: 0, socketFactory, ...config })
      const outage = async (ms: number): Promise<void> => {
        await brokers[0]?.kill()
        await stage.sleep(ms)
        await brokers[0]?.restart()
      }
      return scenario({ ...stage, library, kafka: kafkaWith({}), kafkaWith, outage })
    })
    return value
  } finally {
    requestQueue.scheduleCheckPendingRequests = scheduleCheckPendingRequests
  }
}
