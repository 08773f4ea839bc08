/** `node test/remote/acceptance/tiered.ts`: runs scenario.ts in namespaces of its own. */
import { isInNamespaces, runInNamespaces, whyNoNamespaces } from '../../nemesis/namespaces.ts'
import { argumentsOf, exitWithUsage } from '../../support/arguments.ts'
import { kafkaJars } from '../../support/java.ts'
import { s3ServersSkip, startGarage, startSeaweedFs } from '../../support/s3-servers.ts'
import { missing } from '../../wire/clients.ts'
import { runScenario } from './scenario.ts'

const usage = `
usage: node test/remote/acceptance/tiered.ts [FLAGS]

Writes a tiered topic to three brokers on small disks while leaders are killed and the store is down for a while.
Java and librdkafka then read it back. It needs Linux and \`npm run test:install\`.

  --topic-mb N    the size of the topic; 5000
  --disk-mb N     the size of each broker's disk; 300
  --kills N       leaders that are killed while the topic is written; 3
  --store NAME    seaweedfs, the default, or garage
`

const flags = argumentsOf(usage, {
  'topic-mb': { type: 'string', default: '5000' },
  'disk-mb': { type: 'string', default: '300' },
  kills: { type: 'string', default: '3' },
  store: { type: 'string', default: 'seaweedfs' },
})
const [topicMb = 0, diskMb = 0, kills = 0] = (['topic-mb', 'disk-mb', 'kills'] as const).map((name) =>
  /^[1-9]\d*$/.test(flags[name])
    ? Number(flags[name])
    : exitWithUsage(`--${name} takes a positive integer`, usage),
)
const startStore =
  new Map([
    ['seaweedfs', startSeaweedFs],
    ['garage', startGarage],
  ]).get(flags.store) ?? exitWithUsage(`there is no store '${flags.store}'`, usage)

if (!isInNamespaces()) {
  const obstacle = whyNoNamespaces() || s3ServersSkip || kafkaJars.skip || missing('confluent_kafka')
  if (obstacle !== false) exitWithUsage(obstacle, usage)
  process.exit(await runInNamespaces(process.argv[1] ?? '', process.argv.slice(2)))
}

const releases: (() => unknown)[] = []
const report = (line: string) =>
  process.stdout.write(`${process.uptime().toFixed(0).padStart(4)} s  ${line}\n`)
try {
  const options = { topicBytes: topicMb * 1e6, diskBytes: diskMb * 1e6, kills, startStore, report }
  await runScenario({ teardown: (release) => releases.unshift(release) }, options)
  report('passed')
} finally {
  for (const release of releases) await release()
}
