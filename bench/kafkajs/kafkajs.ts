/** lograft-kafkajs compared with kafkajs, with the same application code on one broker. Each turn runs in a new process. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { built } from '../../test/support/build.ts'
import { type Benchmark, oneByOne, type Sample, type Scenario } from '../benchmark.ts'
import { createTopic, startLograft } from '../clusters.ts'
import { inTurns } from '../turns.ts'
import type { Work } from './application.ts'

type Task = Scenario & Pick<Work, 'kind' | 'count'>

const topic = 'kafkajs'
const pathOf = (relative: string) => fileURLToPath(new URL(relative, import.meta.url))

const contestants = [
  { name: 'lograft-kafkajs', library: built('kafkajs') },
  { name: 'kafkajs', library: 'kafkajs' },
] as const

export const kafkajs: Benchmark<Task> = {
  summary: 'lograft-kafkajs compared with kafkajs, in the same application',
  flags: ['node-flag'],
  scenarios: [
    { name: 'batched', title: 'sends of 1,000 messages, 100 B', kind: 'batched', count: 500_000 },
    { name: 'single', title: 'single sends, 100 B', kind: 'single', count: 10_000 },
    { name: 'each-message', title: 'eachMessage, 100 B', kind: 'eachMessage', count: 500_000 },
    { name: 'idle', title: 'idle consumer', kind: 'idle', count: 10_000 },
  ],
  run: oneByOne(async ({ kind, count: fullCount }, options) => {
    const { quick } = options
    const cluster = await startLograft(1, options)
    const work = { bootstrap: cluster.bootstrap, topic, kind, count: quick ? fullCount / 100 : fullCount }
    try {
      await createTopic(cluster, topic, 4)
      if (kind === 'eachMessage')
        await runApplication({ ...work, kind: 'batched', library: contestants[0].library })
      return await inTurns(contestants, { rounds: 3, quick }, ({ library }) =>
        runApplication({ ...work, library }),
      )
    } finally {
      await cluster.close()
    }
  }),
}

async function runApplication(work: Work): Promise<Sample> {
  const args = [pathOf('./application.ts'), JSON.stringify(work)]
  const { stdout } = await promisify(execFile)(process.execPath, args, { timeout: 600_000 })
  return JSON.parse(stdout) as Sample
}
