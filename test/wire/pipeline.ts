/** Runs a pipeline of another project on three brokers, and kills them one after the other while it has work. */
import type { ChildProcess } from 'node:child_process'
import type { Test } from 'tap'
import { Client, type ConsumerRecord } from '../../client/client.ts'
import { patienceMs } from '../support/java.ts'
import { type ProcessCluster, startProcessCluster } from '../support/process-cluster.ts'
import { hasExited } from '../support/processes.ts'
import { until } from '../support/until.ts'

export interface Pipeline {
  readonly program: ChildProcess
  /** Gives the pipeline its input number `n`, which counts from 1. */
  write(n: number): Promise<unknown>
  /** Whether the whole output of this input has arrived. */
  hasArrived(n: number): boolean
}

/** The input pauses at this lead over the output, so that a slow machine gets no more work than a fast one. */
const backlogMax = 50

export async function startBrokers(t: Test): Promise<{ cluster: ProcessCluster; client: Client }> {
  const cluster = await startProcessCluster({ count: 3, readyWithinMs: patienceMs }, t)
  const client = new Client({ bootstrap: cluster.bootstrap })
  t.teardown(() => client.close())
  return { cluster, client }
}

/** Passes each committed record of the topic to `onRecord`, until the test ends. */
export function follow(
  t: Test,
  client: Client,
  topic: string,
  onRecord: (record: ConsumerRecord) => void,
): void {
  const consumer = client.consumer({ topics: [topic], from: 'beginning', isolation: 'read_committed' })
  const reading = (async () => {
    for await (const record of consumer) onRecord(record)
  })()
  t.teardown(() => consumer.close().then(() => reading))
}

/** Like `until`, but fails at once if the program exits. */
export function whileRunning(
  program: ChildProcess,
  what: string,
  condition: () => boolean | Promise<boolean>,
): Promise<void> {
  const check = () => {
    if (hasExited(program)) throw new Error(`the program has exited before this held: ${what}`)
    return condition()
  }
  return until(what, check, 2 * patienceMs)
}

/**
 * Kills each broker in turn, so that the pipeline loses its leaders and its coordinators wherever they are. It must
 * make progress while the broker is down. Resolves with the number of inputs, once the output of all has arrived.
 */
export async function runThroughKills(cluster: ProcessCluster, pipeline: Pipeline): Promise<number> {
  const { program } = pipeline
  let written = 0
  const writeUntilProgress = (what: string) => {
    const next = written + 1
    return whileRunning(program, what, async () => {
      if (written < backlogMax || pipeline.hasArrived(written - backlogMax + 1))
        await pipeline.write(++written)
      return pipeline.hasArrived(next)
    })
  }
  await writeUntilProgress('the pipeline has output')
  for (const { id } of cluster.nodes) {
    await cluster.kill(id)
    await writeUntilProgress(`the pipeline continues without broker ${id}`)
    await cluster.start(id)
    await writeUntilProgress(`the pipeline continues after the return of broker ${id}`)
  }
  await whileRunning(program, 'all output has arrived', () => numbersUpTo(written).every(pipeline.hasArrived))
  return written
}

export const numbersUpTo = (last: number): number[] => Array.from({ length: last }, (_, at) => at + 1)
