/** One product's brokers, with the quiet service and the neighbor that share them. */
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { CertificateAuthority } from '../../test/support/certificates.ts'
import { freePort } from '../../test/support/ports.ts'
import type { Options, Sample } from '../benchmark.ts'
import { createTopic, type Product, type RestartableCluster } from '../clusters.ts'
import { startLibrdkafka } from '../librdkafka.ts'
import { turnSeconds } from '../production/workload.ts'
import type { Contestant } from '../turns.ts'

export interface SharedCluster extends Contestant {
  readonly cluster: RestartableCluster
  /** Runs a work of neighbor.py, and returns its metrics. */
  act(work: string): Promise<Sample>
  /** Adds the service's latencies to the metrics of `work`. It lasts at least one turn. */
  observe(work: () => Promise<Sample>): Promise<Sample>
  warmUp(seconds: number): Promise<void>
  close(): Promise<void>
}

export const partitions = 6
const usualTurnSeconds = 2
const orders = 100_000
/** Compilers count calls, so a higher rate shortens the warm-up. */
const recordsPerSecond = { measured: 100, warmUp: 1500 }

function orderOf(id: number): string {
  const lines = [1, 2, 3].map((count) => ({
    sku: `s${(id * count) % 7919}`,
    count,
    cents: (id * count) % 9999,
  }))
  // JSON with spaces, as Python writes it, is the costlier case of a read: the response also has its original bytes.
  return JSON.stringify({ id, customer: `c${id % 9973}`, state: 'paid', lines }).replace(/[:,]/g, '$& ')
}

/** A single broker also gets a TLS listener, an HTTP port if the product has one, and a backlog. */
export async function startShared(
  product: Product,
  brokers: number,
  options: Options,
): Promise<SharedCluster> {
  const directory = mkdtempSync(join(tmpdir(), 'neighbors-'))
  const ordersFile = join(directory, 'orders')
  writeFileSync(ordersFile, Array.from({ length: orders }, (_, id) => `${orderOf(id)}\n`).join(''))
  // RSA keys are the usual ones. A signature with the default, P-256, is so much cheaper that it hides a slow handshake.
  const { keyAndCert, ca } = new CertificateAuthority().issue({ keyType: 'rsa' }).save(directory, 'broker')
  const tlsPort = await freePort()
  const listener = `SSL://127.0.0.1:${tlsPort}`
  const settings = {
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': keyAndCert,
    ...(product.name === 'Kafka'
      ? { listeners: listener, 'listener.security.protocol.map': 'SSL:SSL' }
      : { listeners: `PLAINTEXT://127.0.0.1:0,${listener}`, 'lograft.http.allow.anonymous': true }),
  }
  const cluster = await product.start(brokers, brokers === 1 ? { settings, http: true } : {})
  for (const topic of ['service', 'archive']) await createTopic(cluster, topic, partitions)
  const { bootstrap, http = '' } = cluster
  const seconds = turnSeconds(options, usualTurnSeconds)
  const wideTopics = options.quick ? 1 : 20
  const service = startLibrdkafka('neighbors/service.py', [bootstrap])
  const neighbor = startLibrdkafka('neighbors/neighbor.py', [
    bootstrap,
    http,
    `${tlsPort}`,
    ca,
    ordersFile,
    `${wideTopics}`,
  ])
  const act = async (work: string) => {
    const response = await neighbor.request(work, seconds).catch((cause: unknown) => {
      throw new Error(`the neighbor of ${product.name} has failed`, { cause })
    })
    return JSON.parse(response) as Sample
  }

  async function serve(rate: number, secondsMin: number, work?: () => Promise<Sample>): Promise<Sample> {
    await service.request('start', rate)
    const [metrics] = await Promise.all([work?.(), sleep(secondsMin * 1000)])
    return { ...(JSON.parse(await service.request('stop')) as Sample), ...metrics }
  }

  if (brokers === 1) await act('fill-archive')
  // Only one row measures the loading of the routes.
  if (http !== '') await act('http-first')
  return {
    name: product.name,
    cluster,
    act,
    observe: (work) => serve(recordsPerSecond.measured, seconds, work),
    warmUp: async (warmUpSeconds) => void (await serve(recordsPerSecond.warmUp, warmUpSeconds)),
    async close() {
      for (const { child } of [service, neighbor]) child.kill()
      await cluster.close()
    },
  }
}
