/** One turn of `bench memory`. It is a program, so that it can run in a network namespace. It prints its sample. */
import { copyFileSync, linkSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../client/client.ts'
import { NodeNet } from '../../src/io/node-net.ts'
import { Fetch } from '../../src/protocol/apis/fetch.ts'
import { Produce } from '../../src/protocol/apis/produce.ts'
import { ShareFetch } from '../../src/protocol/apis/share-fetch.ts'
import { batchOf } from '../../test/handlers/fixture.ts'
import { fetchFrom, fetchVersion, topic } from '../../test/handlers/records/backlog-fixture.ts'
import { inlineStores } from '../../test/security/tls/fixture.ts'
import { frameOf, Client as RawClient } from '../../test/server/fixture.ts'
import { BrokerProcess } from '../../test/support/broker-process.ts'
import { CertificateAuthority } from '../../test/support/certificates.ts'
import type { Sample } from '../benchmark.ts'
import { quietLogger } from '../clusters.ts'
import { cpuSecondsOf, megabytesOf } from '../usage.ts'
import { SlowClient } from './slow-clients.ts'

export interface Workload {
  readonly kind: 'week' | 'idle' | 'fetch' | 'share' | 'produce'
  readonly usesTls?: boolean
  /** The idle consumers, and the longest wait of their fetches. */
  readonly idle?: { readonly consumers: number; readonly maxWaitMs: number }
}

export interface Turn extends Workload {
  readonly executable: string
  readonly node: string
  readonly quick: boolean
}

const { kind, usesTls = false, idle, executable, node, quick } = JSON.parse(process.argv[2] ?? '') as Turn
const slowCallMs = 600_000
/** The ports in the network namespace, where all are free. */
const [plainPort, tlsPort] = [9092, 9093]
const batchBytes = 900_000
const bytesPerSecond = 4000
const groupSize = 100
/** Prompt retention keeps a week in eleven segments. At 3.5 MB a day, each has about 550 index entries. */
const week = { segments: 11, batchesPerSegment: 550, valueBytes: 4100 }

const identity = new CertificateAuthority().issue()
const broker = new BrokerProcess({
  dataDir: mkdtempSync(join(tmpdir(), 'lograft-memory-')),
  executable,
  node,
  port: kind === 'week' || kind === 'idle' ? 0 : plainPort,
  httpPort: 0,
  // The broker sees what it would in a container of 1 GiB. Nothing enforces that limit.
  nodeFlags: [
    '--max-old-space-size=512',
    '--import=data:text/javascript,process.constrainedMemory=()=>2**30',
  ],
  settings: {
    'group.share.max.share.sessions': 6000,
    // A busy machine may keep the clients from reading for a minute.
    'lograft.connection.stalled.ms': slowCallMs,
    ...(usesTls && {
      ...inlineStores(identity),
      listeners: `PLAINTEXT://127.0.0.1:${plainPort},SSL://127.0.0.1:${tlsPort}`,
    }),
  },
})

const newClient = () =>
  new Client({ bootstrap: broker.bootstrap, requestTimeoutMs: slowCallMs, logger: quietLogger })

async function connect(): Promise<RawClient> {
  const port = Number(broker.bootstrap.split(':')[1])
  return new RawClient(await new NodeNet().connect({ host: '127.0.0.1', port, timeoutMs: slowCallMs }))
}

function produceFrame(valueBytes: number, name = topic): Buffer {
  const partitionData = [
    { index: 0, records: [batchOf(['x'.repeat(valueBytes)], { timestamp: Date.now() })] },
  ]
  return frameOf(Produce, 9, { acks: -1, timeoutMs: slowCallMs, topicData: [{ name, partitionData }] })
}

/** Sends a request `count` times, and resolves with the milliseconds until the last response. */
async function exchange(client: RawClient, frame: Buffer, count = 1): Promise<number> {
  const startMs = performance.now()
  for (let sent = 0; sent < count; sent++) client.write(frame)
  for (let received = 0; received < count; received++) {
    if ((await client.frame()) === null)
      throw new Error(`the broker has closed a fast connection:\n${broker.tail()}`)
  }
  return performance.now() - startMs
}

async function createTopic(name: string, partitions: number, configs = {}): Promise<string> {
  await using client = newClient()
  const [created] = await client
    .admin({ timeoutMs: slowCallMs })
    .createTopics([{ name, partitions, configs }])
  return created?.topicId ?? ''
}

/** Reads metrics by the names of their columns. Those that a build lacks are left out. */
async function megabytes(series: Record<string, string>): Promise<Sample> {
  const lines = (await (await fetch(`${broker.http}/metrics`)).text()).split('\n')
  return Object.fromEntries(
    Object.entries(series).flatMap(([column, name]) =>
      lines
        .filter((line) => line.startsWith(`${name} `))
        .map((line) => [column, Number(line.slice(name.length)) / 2 ** 20]),
    ),
  )
}

/** Writes one partition, links its segments into all others, and reads from every segment. */
async function oldPartitions(): Promise<Sample> {
  const partitions = quick ? 4 : 4400
  const { segments, batchesPerSegment, valueBytes } = week
  const segmentBytes = batchesPerSegment * batchOf(['x'.repeat(valueBytes)]).length
  const topicId = await createTopic(topic, partitions, { 'segment.bytes': String(segmentBytes) })
  await exchange(await connect(), produceFrame(valueBytes), segments * batchesPerSegment)
  await broker.stop()
  const directoryOf = (index: number) => join(broker.dataDir, 'partitions', `${topicId}-${index}`)
  const names = readdirSync(directoryOf(0))
  for (let index = 1; index < partitions; index++) {
    rmSync(directoryOf(index), { recursive: true, force: true })
    mkdirSync(directoryOf(index))
    for (const name of names) {
      const duplicate = /^\d+\./.test(name) ? linkSync : copyFileSync
      duplicate(join(directoryOf(0), name), join(directoryOf(index), name))
    }
  }
  await broker.start(slowCallMs)
  const reader = await connect()
  for (let segment = 0; segment < segments; segment++) {
    const request = fetchFrom(new Array<number>(partitions).fill(segment * batchesPerSegment + 9), {
      partitionMaxBytes: 5000,
    })
    for (let from = 0; from < partitions; from += 100) {
      const topics = request.topics.map((one) => ({
        ...one,
        partitions: one.partitions.slice(from, from + 100),
      }))
      reader.ask(Fetch, fetchVersion, { ...request, topics })
      const read = (await reader.answer(Fetch, fetchVersion))?.response.responses[0]?.partitions
      if (read?.every(({ records }) => records.length > 0) !== true)
        throw new Error('a partition has returned no records')
    }
  }
  return await megabytes({
    'heap MB': 'nodejs_heap_size_used_bytes',
    'share MB': 'lograft_memory_bytes{use="segment_indexes"}',
  })
}

/** Each consumer follows every partition without a session, as librdkafka does, and no record arrives. */
async function idleConsumers({ consumers, maxWaitMs }: NonNullable<Workload['idle']>): Promise<Sample> {
  const partitions = quick ? 4 : 2000
  const seconds = quick ? 1 : 40
  await createTopic(topic, partitions)
  const request = { ...fetchFrom(new Array<number>(partitions).fill(0)), maxWaitMs, minBytes: 1 }
  const frame = frameOf(Fetch, fetchVersion, request)
  const clients = await Promise.all(Array.from({ length: consumers }, connect))
  let fetches = 0
  const following = clients.map(async (client) => {
    for (client.write(frame); (await client.frame()) !== null; client.write(frame)) fetches++
  })
  await sleep(seconds * 1000)
  const before = { fetches, cpuSeconds: cpuSecondsOf([broker.pid]) }
  await sleep(seconds * 1000)
  const sample = {
    cores: (cpuSecondsOf([broker.pid]) - before.cpuSeconds) / seconds,
    'seconds between fetches': (seconds * consumers) / (fetches - before.fetches),
  }
  for (const client of clients) client.destroy()
  await Promise.all(following)
  return sample
}

/** Fills the topic, and returns the request of each slow client. */
async function slowRequests(count: number, writer: RawClient): Promise<Buffer[]> {
  const topicId = await createTopic(topic, 1)
  await exchange(writer, produceFrame(batchBytes), kind === 'share' ? groupSize : 2)
  if (kind === 'produce') return new Array<Buffer>(count).fill(produceFrame(batchBytes))
  if (kind === 'fetch') return new Array<Buffer>(count).fill(frameOf(Fetch, fetchVersion, fetchFrom([0])))
  await using client = newClient()
  for (let group = 0; group < count / groupSize; group++)
    await client.admin().resetOffsets(`group-${group}`, {
      type: 'share',
      partitions: [{ topic, partition: 0 }],
      to: 'beginning',
    })
  return Array.from({ length: count }, (_, index) =>
    frameOf(ShareFetch, 1, {
      groupId: `group-${Math.floor(index / groupSize)}`,
      memberId: `member-${index}`,
      shareSessionEpoch: 0,
      maxWaitMs: slowCallMs,
      minBytes: 1,
      maxRecords: 1,
      batchSize: 1,
      topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }],
      forgottenTopicsData: [],
    }),
  )
}

/** Lets the clients trickle while a fast one is timed. Then one in fifty finishes, and the others leave. */
async function slowClients(): Promise<Sample> {
  const fast = await connect()
  await createTopic('other', 1)
  const requests = await slowRequests(quick ? 50 : 5000, fast)
  const clients: SlowClient[] = []
  const [port, ca] = usesTls ? [tlsPort, identity.ca] : [plainPort, undefined]
  const ticksNow = () => Math.floor(performance.now() / 50)
  let tick = ticksNow()
  const trickle = setInterval(() => {
    // Make up for late timers, because the broker closes an upload that falls below 64 KiB in 30 s.
    for (const due = ticksNow(); tick < due; tick++) {
      for (let at = tick % 100; at < clients.length; at += 100) clients[at]?.advance(5 * bytesPerSecond)
    }
  }, 50)
  while (requests.length > 0) {
    const group = await Promise.all(
      requests.splice(0, groupSize).map((request) => SlowClient.connect(port, ca, request)),
    )
    for (const client of group) client.advance(kind === 'produce' ? batchBytes / 8 : bytesPerSecond)
    clients.push(...group)
    // The groups arrive one after the other, so that the probes measure slow clients and not a burst of requests.
    const deadlineMs = performance.now() + slowCallMs
    while (kind !== 'produce' && !group.every((client) => client.hasReceivedRecords)) {
      if (performance.now() > deadlineMs) throw new Error('slow consumers have received no records')
      await sleep(20)
    }
  }
  const probes = Object.entries({
    'small produce': produceFrame(4, 'other'),
    'large produce': produceFrame(batchBytes, 'other'),
    'large fetch': frameOf(Fetch, fetchVersion, fetchFrom([0])),
  }).map(([name, frame]) => ({ name, frame, times: [] as number[] }))
  for (
    const endMs = performance.now() + (quick ? 100 : 30_000);
    performance.now() < endMs;
    await sleep(500)
  ) {
    for (const { frame, times } of probes) times.push(await exchange(fast, frame))
  }
  const held = await megabytes({
    'share MB': `lograft_memory_bytes{use="${kind === 'produce' ? 'requests' : 'responses'}"}`,
    'spool MB': 'lograft_spool_bytes',
  })
  clearInterval(trickle)
  const finishing = clients.filter((_, index) => index % 50 === 0)
  for (const client of finishing) client.advance(2 * batchBytes)
  for (const client of clients) if (!finishing.includes(client)) client.close()
  const sizes = await Promise.all(finishing.map(({ completed }) => completed))
  const latencies = probes.flatMap(({ name, times }): [string, number][] => [
    [`${name}, median ms`, times.toSorted((a, b) => a - b)[times.length >> 1] ?? 0],
    [`${name}, max ms`, Math.max(...times)],
  ])
  const failed = sizes.filter((size) => size < (kind === 'produce' ? 1 : batchBytes)).length
  return { ...held, ...Object.fromEntries(latencies), 'failed slow clients': failed }
}

try {
  await broker.start(slowCallMs)
  const sample = await (idle ? idleConsumers(idle) : kind === 'week' ? oldPartitions() : slowClients())
  const pids = [broker.pid]
  process.stdout.write(
    JSON.stringify({ 'peak MB': megabytesOf(pids, 'VmHWM'), ...sample, 'CPU s': cpuSecondsOf(pids) }),
  )
} finally {
  await broker.kill()
  rmSync(broker.dataDir, { recursive: true, force: true })
}
