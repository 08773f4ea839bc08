// @needs debian linux
// @slow attacks real processes for half a minute
// @release
/**
 * A short attack on three real brokers. No acknowledged record may be lost, duplicated or changed.
 * LOGRAFT_TEST_NEMESIS sets other rounds, as `npm run nemesis -- --rounds` takes them.
 */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { newDirectory } from '../support/directory.ts'
import { environment } from '../support/processes.ts'
import { missing } from '../wire/clients.ts'
import type { Report } from './attack.ts'
import { whyNot } from './faults.ts'
import { whyNoNamespaces } from './namespaces.ts'

const program = fileURLToPath(new URL('./nemesis.ts', import.meta.url))
const everywhere = ['kill', 'kill-leader', 'term', 'pause-leader', 'kill-controller', 'damage']

const absent = whyNoNamespaces()
const noStrace = whyNot('fsync')
const rounds = process.env.LOGRAFT_TEST_NEMESIS?.split(',') ?? [
  ...everywhere,
  ...(absent === false ? ['isolate'] : []),
  ...(noStrace === false ? ['fsync', 'write'] : []),
]

// The attack runs with what the machine has. What it lacks is reported as skipped.
const omitted = {
  'lost links': absent && `platform: ${absent}`,
  'failed syncs and writes': noStrace,
  librdkafka: missing('confluent_kafka'),
}
for (const [what, skip] of Object.entries(omitted))
  if (skip) t.test(`the attack with ${what}`, { skip }, () => {})

t.test(`three brokers under attack: ${rounds.join(', ')}`, async (t) => {
  const directory = newDirectory(t)
  const file = join(directory, 'report.json')
  const args = [program, '--rounds', rounds.join(','), '--lasts-ms', '1500', '--report', file]
  if (!rounds.includes('disk-full')) args.push('--full-speed')
  const child = spawn(process.execPath, args, { env: environment(), stdio: ['ignore', 'pipe', 'pipe'] })
  t.teardown(() => child.kill('SIGKILL'))
  let said = ''
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => {
      said += text
    })
  const [code] = (await once(child, 'close')) as [number | null]
  if (code !== 0) t.comment(said)
  const report = JSON.parse(readFileSync(file, 'utf8')) as Report
  t.same(report.anomalies, [], 'the history has no anomaly')
  t.same(report.violations, [], 'nothing happened that must not')
  t.same(report.surfaced, {}, 'no application heard of an error')
  t.ok(
    report.acked > 500 && report.read > report.records,
    `${report.acked} acknowledged, ${report.read} read`,
  )
  t.equal(
    Object.values(report.faults).reduce((sum, count) => sum + count, 0),
    rounds.length,
    'every fault was carried out',
  )
  t.equal(report.floodBytes > 0, args.includes('--full-speed'), `${report.floodBytes} bytes were compared`)
  t.ok(report.downtimesMs.length > 0, 'leaders were lost')
  t.comment(said.trim().split('\n').slice(-3).join('\n'))
})
