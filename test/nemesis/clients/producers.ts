/** Idempotent producers of the client library, with its default retries and many records in flight. */

import { partitionName } from '../../../client/base/partition.ts'
import { Client } from '../../../client/client.ts'
import { randomFor } from '../../support/random.ts'
import { type Context, pick, sleep } from '../context.ts'

const random = randomFor('producers')

export interface Pace {
  readonly perSecond: number
}

const burstMs = 10

export async function produce(context: Context, name: string, { perSecond }: Pace): Promise<void> {
  const client = new Client({ bootstrap: context.cluster.bootstrap, clientId: name })
  const producer = client.producer({ lingerMs: 2 })
  const waiting = new Set<Promise<void>>()
  let due = 0
  while (!context.isStopping) {
    for (due += (perSecond * burstMs) / 1000; due >= 1; due--) {
      // While the cluster is down, the number of waiting records is bounded.
      if (waiting.size > perSecond * 5) continue
      const sent = send(context, name, producer).finally(() => waiting.delete(sent))
      waiting.add(sent)
    }
    await sleep(burstMs)
  }
  await Promise.all(waiting)
  await client.close({ timeoutMs: 1000 }).catch(() => {})
}

async function send(
  context: Context,
  process: string,
  producer: ReturnType<Client['producer']>,
): Promise<void> {
  const { recording } = context
  const tp = pick(context.partitions, random)
  const value = context.nextValue()
  const end = recording.begin(process)
  const fixed = {
    kind: 'send',
    key: partitionName(tp),
    value,
    acks: -1,
    isOrdered: true,
    beganMs: 0,
  } as const
  try {
    const { offset } = await producer.send({ ...tp, value })
    end('ok', { ...fixed, offset: offset < 0 ? null : offset })
  } catch (error) {
    // One of several attempts may have succeeded, so that the outcome is unknown.
    end('info', { ...fixed, offset: null })
    recording.surface(process, String((error as { code?: string }).code ?? error))
  }
}
