import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Test } from 'tap'
import { environment } from '../../support/processes.ts'
import type { ContractContext } from './context.ts'

const peer = fileURLToPath(new URL('../telemetry/kafkajs-peer.ts', import.meta.url))

export async function tracing(t: Test, { address, newTopic }: ContractContext): Promise<void> {
  await t.test(
    'a trace continues from kafkajs to a lograft handler, and from there to kafkajs',
    async (t) => {
      const [there, back] = [await newTopic(), await newTopic()]
      const options = { env: environment(), timeout: 60_000 }
      const { stdout } = await promisify(execFile)(process.execPath, [peer, address, there, back], options)
      const all = JSON.parse(stdout) as { name: string; id: string; parent?: string }[]
      // An automatic commit is a trace of its own.
      const spans = all.filter(({ name }) => name !== `lograft: commit ${there}`)
      const descendants = (id?: string): string[] =>
        spans.filter(({ parent }) => parent === id).flatMap((span) => [span.name, ...descendants(span.id)])
      t.equal(spans.filter(({ parent }) => parent === undefined).length, 1, 'there is one trace')
      t.strictSame(descendants(), [
        `@opentelemetry/instrumentation-kafkajs: send ${there}`,
        `lograft: process ${there}`,
        `lograft: send ${back}`,
        `@opentelemetry/instrumentation-kafkajs: process ${back}`,
      ])
    },
  )
}
