/** How long a producer waits when the leader of its partition fails. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../client/client.ts'
import { type Benchmark, oneByOne, type Sample, type Scenario } from './benchmark.ts'
import { createTopic, leadersOf, type Product, peerFlags, productsOf, quietLogger } from './clusters.ts'
import { lograftBench } from './lograft-bench.ts'
import { inTurns } from './turns.ts'

interface Failure extends Scenario {
  /** Makes the leader fail, and returns the length of the interruption in ms. */
  readonly interrupt: (bootstrap: string, leaderPid: number) => Promise<number>
}

const topic = 'failover'
/** With its default of 30 s, the client's timeout would hide the time that the cluster needs. */
const clientTimeoutMs = 250

export const failover: Benchmark<Failure> = {
  summary: 'the longest wait for an acknowledgement when a leader is killed or goes silent',
  flags: [...peerFlags, 'rounds'],
  scenarios: [
    { name: 'kill', title: 'kill -9 of the leader, three brokers', interrupt: kill },
    {
      name: 'silent',
      title: `the leader goes silent, client timeouts of ${clientTimeoutMs} ms`,
      interrupt: silence,
    },
  ],
  run: oneByOne((failure, options) =>
    inTurns(productsOf(options), { rounds: 5, warmsUp: false, ...options }, (product) =>
      turn(product, failure),
    ),
  ),
}

async function turn(product: Product, { interrupt }: Failure): Promise<Sample> {
  const cluster = await product.start(3)
  try {
    await createTopic(cluster, topic, 1)
    const [leader = -1] = await leadersOf(cluster, topic)
    const pid = cluster.pids[leader - 1]
    if (pid === undefined) throw new Error(`${topic} has no leader`)
    return { 'interruption, ms': await interrupt(cluster.bootstrap, pid) }
  } finally {
    await cluster.close()
  }
}

/** Latency counts from a record's scheduled time, so the highest one is the length of the interruption. */
async function kill(bootstrap: string, leaderPid: number): Promise<number> {
  const { latencyMs } = await lograftBench({
    mode: 'produce',
    bootstrap,
    topic,
    flags: { rate: 200, warmup: 0.5, duration: 2.5, timeout: 60 },
    onStarted: () => process.kill(leaderPid, 'SIGKILL'),
  })
  return latencyMs.acknowledgement?.max ?? Number.NaN
}

/** Like a machine without power, a stopped process neither responds nor closes its connections. */
async function silence(bootstrap: string, leaderPid: number): Promise<number> {
  await using client = new Client({
    bootstrap,
    requestTimeoutMs: clientTimeoutMs,
    connectTimeoutMs: clientTimeoutMs,
    retryBackoffMaxMs: 100,
    logger: quietLogger,
  })
  const producer = client.producer({ createTopics: false })
  const send = () => producer.send({ topic, value: 'x' })
  for (const endMs = performance.now() + 2000; performance.now() < endMs; await sleep(5)) await send()
  process.kill(leaderPid, 'SIGSTOP')
  const startMs = performance.now()
  // The signal takes a moment to stop all threads.
  await sleep(100)
  await send()
  return performance.now() - startMs
}
