import { join } from 'node:path'
import { argumentsOf, exitWithUsage } from './arguments.ts'
import { builtExecutable } from './broker-process.ts'
import { runDefaults } from './defaults/run.ts'
import { workloads } from './defaults/workloads.ts'
import { keepMemoryFull } from './page-cache.ts'
import { consuming } from './peers/consuming.ts'
import { kafkaJars } from './peers/jars.ts'
import { startKafka } from './peers/kafka.ts'
import { latency } from './peers/latency.ts'
import { type StartPeer, startLograft } from './peers/peer.ts'
import { producing, replicating } from './peers/producing.ts'
import { startup } from './peers/startup.ts'
import { transactions } from './peers/transactions.ts'
import { report } from './report.ts'

/** Suites that send pre-built batches, with the same durability on both sides. */
const batchSuites = {
  startup,
  produce: producing,
  consume: consuming,
  latency,
  transactions,
  three: replicating,
}
const groups: Readonly<Record<string, readonly string[]>> = {
  defaults: workloads.map(({ name }) => name),
  batches: Object.keys(batchSuites),
}

const usage = `
Compares lograft with Apache Kafka, or with a different build of lograft, in alternating turns on this machine.

    npm run bench:peers -- --kafka FOLDER --only defaults
    npm run bench:peers -- --kafka FOLDER --build ../other --only java-100,keyed
    npm run bench:peers -- --kafka FOLDER --alone --only java-100 --node-flag=--cpu-prof

  --kafka FOLDER      FOLDER/libs holds Kafka's jars, or gets them by Maven; default KAFKA_HOME. The Java clients come from there too
  --build FOLDER      compare with this built checkout of lograft instead of Kafka
  --only NAME,NAME    defaults: real clients, default settings; about 8 minutes. Or some of them:
                        ${groups.defaults?.join(', ')}
                      batches: pre-built batches, equal durability; about 25 minutes. Or some of them:
                        ${groups.batches?.join(', ')}
  --node-flag=FLAG    pass a flag to the Node processes of lograft's brokers; repeatable
  --quick             one short round, as a smoke test

For the defaults workloads:
  --alone             run lograft without a peer
  --unsynced          also run lograft without syncs
  --warm-up SECONDS   load each cluster for this long first; default 20 for one broker, 45 for three, 4 with --alone
  --fill-page-cache   fill free memory before each turn, as the batches suites do

A full-length comparison with Kafka is merged into defaults.json and peers.json in bench/results, any other run into scratch.json.
`

const values = argumentsOf(usage, {
  kafka: { type: 'string' },
  build: { type: 'string' },
  only: { type: 'string' },
  'node-flag': { type: 'string', multiple: true, default: [] },
  quick: { type: 'boolean', default: false },
  alone: { type: 'boolean', default: false },
  unsynced: { type: 'boolean', default: false },
  'warm-up': { type: 'string' },
  'fill-page-cache': { type: 'boolean', default: false },
})
process.env.LOGRAFT_LOG_LEVEL ??= 'warn'

const only = values.only ?? (values.alone ? 'defaults' : 'defaults,batches')
const names = only.split(',').flatMap((name) => groups[name] ?? [name])
const unknown = names.find((name) => !Object.values(groups).flat().includes(name))
if (unknown !== undefined) exitWithUsage(`there is no workload or suite '${unknown}'`, usage)
const chosenWorkloads = workloads.filter(({ name }) => names.includes(name))
const chosenSuites = Object.entries(batchSuites).filter(([name]) => names.includes(name))
if (values.alone && (chosenSuites.length > 0 || values.build !== undefined))
  exitWithUsage('--alone runs only the defaults workloads, and without --build', usage)
const warmUpSeconds = values['warm-up'] === undefined ? undefined : Number(values['warm-up'])
if (warmUpSeconds !== undefined && !(Number.isFinite(warmUpSeconds) && warmUpSeconds >= 0))
  exitWithUsage(`--warm-up takes a number of seconds, not '${values['warm-up']}'`, usage)

async function kafkaClassPath(): Promise<string> {
  const folder = values.kafka ?? process.env.KAFKA_HOME
  if (folder === undefined)
    exitWithUsage("name a folder for Kafka's jars: --kafka FOLDER, or KAFKA_HOME", usage)
  const found = await kafkaJars(folder)
  if ('missing' in found) exitWithUsage(found.missing, usage)
  return found.classPath
}

const nodeFlags = values['node-flag']
const { build } = values
const lograft: StartPeer = (brokers) => startLograft(brokers, builtExecutable, nodeFlags)
const peer: StartPeer = async (brokers) =>
  build === undefined
    ? await startKafka(await kafkaClassPath(), brokers)
    : await startLograft(brokers, join(build, 'build/bundle/cli/lograft.js'), nodeFlags)
/** The documentation is generated from the published files, so an experiment must not replace their rows. */
const isPublished = build === undefined && !values.alone && !values.quick && nodeFlags.length === 0

if (values['fill-page-cache']) keepMemoryFull()
if (chosenWorkloads.length > 0) {
  await runDefaults({
    workloads: chosenWorkloads,
    lograft,
    peer: values.alone ? undefined : peer,
    withUnsynced: values.unsynced,
    classPath: await kafkaClassPath(),
    warmUpSeconds,
    isQuick: values.quick,
    file: isPublished ? 'defaults.json' : 'scratch.json',
  })
}
if (chosenSuites.length > 0) {
  if (build === undefined) await kafkaClassPath()
  const suites = Object.fromEntries(chosenSuites.map(([name, suite]) => [name, suite({ lograft, peer })]))
  await report(isPublished ? 'peers.json' : 'scratch.json', suites, { quick: values.quick })
}
