/**
 * Makes a broker's machine unresponsive at the moment when a chosen request is sent to it. The machine
 * closes no connection and never responds. Clients use their default timeouts, so they progress in time
 * only if they detect the failure.
 */
import type { Transport } from '../../../client/base/transport.ts'
import { Client } from '../../../client/client.ts'
import { simulatedTransport } from '../../../src/testkit/simulate/simulated-transport.ts'
import { ProcessClock } from '../../../src/testkit/world/process-clock.ts'
import { SeededRandom } from '../../../src/testkit/world/seeded-random.ts'
import { hostOf, port } from '../../support/machine.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

export interface Stage {
  readonly cluster: SimulatedCluster
  connect(this: void): Client
  /** Makes the machine that receives the next request of this API stop responding. Resolves when that has happened. */
  silenceAt(this: void, api: { readonly key: number }): Promise<void>
  /**
   * Sends a record to each partition of 'orders'. Resolves when the caller's consumer has added all their values to
   * `seen`.
   */
  roundTrip(this: void, seen: ReadonlySet<string>): Promise<void>
}

const partitions = 3

const settings = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 }

/** Runs `program`, and resolves with the milliseconds from the machine's failure to the end of the program. */
export function stallOf(seed: number, program: (stage: Stage) => Promise<void>): Promise<number> {
  return SimulatedCluster.run({ brokers: 3, seed, settings }, async (cluster) => {
    const random = new SeededRandom(seed).fork('silence')
    const clients: Client[] = []
    let trap: { readonly key: number; readonly resolve: () => void } | null = null
    let silentAt = Number.NaN
    let rounds = 0
    // With odd seeds, the bootstrap addresses differ from the advertised addresses, as DNS aliases do.
    const prefix = seed % 2 === 1 ? 'bootstrap-' : ''

    const silence = (host: string): void => {
      const machine = cluster.machine(cluster.ids.find((id) => hostOf(id) === host) ?? 0)
      // A frozen process still accepts connections, and a machine without a network does not.
      if (random.below(2) === 0) machine.pause()
      else cluster.net.isolate(host)
      silentAt = cluster.clock.monotonic()
      trap?.resolve()
      trap = null
    }

    const connect = (): Client => {
      const base = simulatedTransport(
        cluster.net.at('client'),
        new ProcessClock(cluster.clock),
        random.fork(`client ${clients.length}`),
      )
      const open: Transport['net']['connect'] = async (options) => {
        const host = options.host.replace(prefix, '')
        const stream = await base.net.connect({ ...options, host })
        const write = stream.write.bind(stream)
        stream.write = (buffers) => {
          if (Buffer.concat(buffers).readInt16BE(4) === trap?.key) silence(host)
          return write(buffers)
        }
        return stream
      }
      const bootstrap = cluster.ids.map((id) => `${prefix}${hostOf(id)}:${port}`)
      const client = new Client({ bootstrap, transport: { ...base, net: { connect: open } } })
      clients.push(client)
      return client
    }

    await cluster.start()
    const first = connect()
    await first.admin().createTopics([{ name: 'orders', partitions, replicationFactor: 3 }])
    const producer = first.producer()
    try {
      await program({
        cluster,
        connect,
        silenceAt: ({ key }) =>
          new Promise((resolve) => {
            trap = { key, resolve }
          }),
        async roundTrip(seen) {
          const values = Array.from({ length: partitions }, (_, partition) => `${rounds}-${partition}`)
          rounds++
          await producer.sendAll(values.map((value, partition) => ({ topic: 'orders', partition, value })))
          await cluster.until(() => values.every((value) => seen.has(value)))
        },
      })
      return cluster.clock.monotonic() - silentAt
    } finally {
      await Promise.all(clients.map((client) => client.close({ timeoutMs: 0 })))
    }
  })
}
