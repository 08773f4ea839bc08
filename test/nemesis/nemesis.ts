import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { argumentsOf } from '../support/arguments.ts'
import { attack, type Report } from './attack.ts'
import { calm } from './calm.ts'
import { faults, whyNot } from './faults.ts'
import { isInNamespaces, runInNamespaces, whyNoNamespaces } from './namespaces.ts'
import { fillSmallDisks } from './small-disks.ts'

const usage = `
Attacks real brokers, while clients check what they are told.

    npm run nemesis -- --minutes 5 --faults kill,pause,isolate     random faults; a quarter of the rounds have none
    npm run nemesis -- --kills 200                                 SIGKILL of random brokers, one after the other
    npm run nemesis -- --transfers 100                             transfers of leadership, one after the other
    npm run nemesis -- --calm 5                                    minutes under load, and as many idle, without faults
    npm run nemesis -- --small-disks 30 --brokers 1                records fill the disks of all brokers, so many times
    npm run nemesis -- --rounds term,pause,fsync,kill              these faults in this order
    npm run nemesis -- --minutes 5 --full-speed                    with a producer that sends as fast as it can

The last line is the verdict. Where Linux namespaces are available, each broker has a host of its own.
`

const values = argumentsOf(usage, {
  minutes: { type: 'string' },
  kills: { type: 'string' },
  transfers: { type: 'string', default: '0' },
  calm: { type: 'string' },
  'small-disks': { type: 'string' },
  rounds: { type: 'string' },
  faults: { type: 'string' },
  'lasts-ms': { type: 'string', default: '2000' },
  /** The file for the report, in JSON. */
  report: { type: 'string' },
  'keep-data': { type: 'boolean', default: false },
  'full-speed': { type: 'boolean', default: false },
  brokers: { type: 'string', default: '3' },
  set: { type: 'string', multiple: true, default: [] },
})

if (!isInNamespaces() && whyNoNamespaces() === false) {
  process.exit(await runInNamespaces(fileURLToPath(import.meta.url), process.argv.slice(2)))
}
const isFullSpeed = values['full-speed']
const obstacleTo = (name: string) =>
  isFullSpeed && name === 'disk-full' ? `the disk of '${name}' is too small for --full-speed` : whyNot(name)
const possible = Object.keys(faults).filter((name) => obstacleTo(name) === false)
const named = values.faults?.split(',') ?? possible
const kills = values.kills === undefined ? null : Number(values.kills)
const settings = Object.fromEntries(values.set.map((text) => text.split('=') as [string, string]))
const print = (line: string): void => void process.stdout.write(`${line}\n`)
if (values.calm !== undefined) {
  const { electionsUnderLoad, electionsWhenIdle, ...figures } = await calm({
    seconds: Number(values.calm) * 60,
    settings,
    print,
  })
  const isSound = electionsUnderLoad + electionsWhenIdle === 0
  print(JSON.stringify(figures))
  print(
    isSound
      ? 'sound: nobody was elected'
      : `NOT SOUND: ${electionsUnderLoad} + ${electionsWhenIdle} elections that nothing caused`,
  )
  process.exit(isSound ? 0 : 1)
}
if (values['small-disks'] !== undefined) {
  const why = whyNoNamespaces()
  if (why !== false) throw new Error(why)
  const wrong = await fillSmallDisks({
    brokers: Number(values.brokers),
    rounds: Number(values['small-disks']),
    print,
  })
  for (const line of wrong) print(line)
  print(wrong.length === 0 ? 'sound: nothing was lost or refused' : `NOT SOUND: ${wrong.length} violations`)
  process.exit(wrong.length === 0 ? 0 : 1)
}
const isOnlyTransfers = values.transfers !== '0' && values.rounds === undefined
const rounds = isOnlyTransfers
  ? []
  : kills === null
    ? (values.rounds?.split(',') ?? null)
    : Array<string>(kills).fill('kill')
for (const name of [...named, ...(rounds ?? [])]) {
  const why = obstacleTo(name)
  if (why !== false) throw new Error(why)
}
const report = await attack({
  faults: named,
  rounds,
  minutes: Number(values.minutes ?? 2),
  durationMs: Number(values['lasts-ms']),
  brokers: Number(values.brokers),
  isFullSpeed,
  keepData: values['keep-data'],
  transfers: Number(values.transfers),
  settings,
  print,
})
if (values.report !== undefined) writeFileSync(values.report, `${JSON.stringify(report, null, 2)}\n`)
process.stdout.write(`${verdictOf(report)}\n`)
process.exit(report.isSound ? 0 : 1)

function verdictOf({ isSound, faults, records, floodBytes, anomalies, violations }: Report): string {
  const done = Object.entries(faults).map(([name, count]) => `${count} ${name}`)
  const flood = isFullSpeed ? ` and ${Math.round(floodBytes / 1e6)} MB at full speed` : ''
  const what = `${records} records${flood}, ${done.join(', ') || 'no fault'}`
  return isSound
    ? `sound: ${what}`
    : `NOT SOUND: ${anomalies.length} anomalies, ${violations.length} violations; ${what}`
}
