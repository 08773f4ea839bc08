/** A producer and a group member of librdkafka, each in a process of its own. */

import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { partitionName } from '../../../client/base/partition.ts'
import { environment } from '../../support/processes.ts'
import { until } from '../../support/until.ts'
import { Member } from '../../wire/observed-member.ts'
import { type Context, sleep } from '../context.ts'

const python = existsSync('/usr/bin/python3') ? '/usr/bin/python3' : 'python3'
const script = fileURLToPath(new URL('../python/producer.py', import.meta.url))

type Told =
  | {
      readonly event: 'sent'
      readonly records: readonly [number, number, number, number | null, string | null][]
    }
  | { readonly event: 'done'; readonly failure: string | null; readonly open: readonly [number, number][] }

/** Produces to all partitions of the topic. */
export async function produceWithLibrdkafka(
  context: Context,
  name: string,
  perSecond: number,
): Promise<void> {
  const { recording, partitions, cluster } = context
  const topic = partitions[0]?.topic ?? ''
  const args = { bootstrap: cluster.bootstrap, topic, partitions: partitions.length, name, perSecond }
  const child = spawn(python, ['-u', script, JSON.stringify(args)], { env: environment(), stdio: 'pipe' })
  let stderr = ''
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-4000)
  })
  let isDone = false
  const record = (
    n: number,
    began: number,
    ended: number,
    offset: number | null,
    error: string | null,
  ): void => {
    const key = partitionName({ topic, partition: n % partitions.length })
    const send = { kind: 'send', key, value: `${name}:${n}`, acks: -1, isOrdered: true, beganMs: 0 } as const
    // After a retry of a stored record librdkafka does not know the offset, and reports -1 or less.
    const tp = offset !== null && offset >= 0 ? offset : null
    recording.add(name, began, ended, error === null ? 'ok' : 'info', { ...send, offset: tp })
    if (error !== null) recording.surface(name, error)
  }
  createInterface({ input: child.stdout }).on('line', (line) => {
    const told = JSON.parse(line) as Told
    if (told.event === 'sent') for (const one of told.records) record(...one)
    else {
      for (const [n, began] of told.open) record(n, began, Infinity, null, 'unsettled')
      if (told.failure !== null) recording.violate(`${name} gave up: ${told.failure}`)
      isDone = true
    }
  })
  child.once('exit', (code) => {
    if (!isDone) recording.violate(`${name} ended by itself (${code}): ${stderr}`)
    isDone = true
  })
  while (!context.isStopping && !isDone) await sleep(100)
  child.stdin.write('\n')
  await until(`${name} has settled`, () => isDone, 90_000)
}

/** How long the member may read nothing new before it counts as stuck. */
const stalledMs = 30_000

/** A member of a group, which must read every record in order. */
export class LibrdkafkaReader {
  readonly #member: Member
  readonly #context: Context

  constructor(context: Context, group: string) {
    this.#context = context
    const topic = context.partitions[0]?.topic ?? ''
    const { bootstrap } = context.cluster
    this.#member = new Member({ library: 'confluent_kafka', bootstrap, topic, group, strategy: 'range' })
  }

  /** @param ends the end offset of each partition */
  async finish(ends: readonly number[]): Promise<void> {
    const { recording } = this.#context
    const total = ends.reduce((sum, end) => sum + end, 0)
    const member = this.#member
    for (let seen = -1; member.look().values.size < total && seen < member.values.size;) {
      seen = member.values.size
      await sleepUntil(() => member.look().values.size >= total, stalledMs)
    }
    if (member.values.size < total)
      recording.violate(`librdkafka has read ${member.values.size} of ${total} records, and stands still`)
    for (const disorder of member.disorders.slice(0, 5)) recording.violate(`librdkafka skipped: ${disorder}`)
    await member.peer.end('SIGKILL')
  }
}

async function sleepUntil(holds: () => boolean, mostMs: number): Promise<void> {
  const deadline = performance.now() + mostMs
  while (!holds() && performance.now() < deadline) await sleep(100)
}
