/** One fault on one product. sick.ts starts this program in new namespaces, so its exit removes all that it has set up. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Network } from '../../test/nemesis/network.ts'
import type { Options, Sample } from '../benchmark.ts'
import { connectTo, createTopic, productsOf } from '../clusters.ts'
import { restoreLeaders, untilInSync, untilPolled } from '../production/replicas.ts'
import { diagnostics } from '../samples.ts'
import { cpuSecondsOf, meterCompiler } from '../usage.ts'
import { warmUp } from '../warm-up.ts'
import { mountDevice } from './device.ts'
import { type Fault, sicknesses } from './faults.ts'
import {
  hangsSample,
  mediansSample,
  steadyLibraries,
  type TimedOperation,
  timelineOf,
  worstWaits,
} from './operations.ts'
import { SteadyTraffic, steadyPartitions } from './traffic.ts'

export interface SickTurn {
  readonly fault: string
  readonly product: string
  readonly options: Options
}

const usualPlan = {
  warmUpMs: 15_000,
  warmUpTurns: { max: 20, withoutJvm: 1 },
  healthyMs: 10_000,
  reactionMs: 30_000,
  sickMs: 15_000,
  hangs: 20,
  hangMs: 10_000,
}
const quickPlan = {
  warmUpMs: 1000,
  warmUpTurns: { max: 1, withoutJvm: 1 },
  healthyMs: 1000,
  reactionMs: 1000,
  sickMs: 2000,
  hangs: 1,
  hangMs: 1000,
}
const warmUpSpeed = 5
const jvmWarmUpSpeed = 20
/** The clients get this long to find a leader that has returned. */
const settleMs = 2000
const victimId = 1
const groupsTriedMax = 50

const turn = JSON.parse(process.argv[2] ?? '') as SickTurn
const { options } = turn
const plan = options.quick ? quickPlan : usualPlan
const fault = sicknesses.find(({ name }) => name === turn.fault)
const product = productsOf({ ...options, kafka: true }).find(({ name }) => name === turn.product)
if (fault === undefined || product === undefined) throw new Error(`there is no such turn: ${process.argv[2]}`)
const log = (line: string) =>
  process.stderr.write(`${turn.fault}, ${turn.product}, ${Math.round(process.uptime())} s: ${line}\n`)

const network = new Network([1, 2, 3])
const device = await mountDevice(fault.fileSystem)
const cluster = await product.start(3, {
  sickBroker: victimId,
  placeOf: (id) => ({
    host: network.addressOf(id),
    prefix: network.prefixOf(id),
    ...(id === victimId && { dataDir: join(device.mountPoint, 'data') }),
  }),
})
const victim = { id: victimId, pid: cluster.pids[victimId - 1] ?? Number.NaN, device, network }
const client = connectTo(cluster)
const admin = client.admin()
for (const topic of steadyLibraries)
  await createTopic(cluster, topic, steadyPartitions, { 'min.insync.replicas': '2' })
const group = await findVictimsGroup()
const traffic = new SteadyTraffic(cluster.bootstrap, group)

const percents = await warmUp(plan.warmUpTurns, warmUpTurn)
if (percents.length > 0) log(`the compiler in the warm-up, %: ${percents.map(Math.round).join(' ')}`)
const sample = await (fault.kind === 'hang' ? measureHangs(fault) : measureLasting(fault))
// The victim leads again, so that the check reads its copy of the records.
await traffic.during(reinstateVictim)
log(`none of ${await traffic.check(client)} records is lost`)
await cluster.close()
process.stdout.write(JSON.stringify(sample), () => process.exit())

/** A JVM compiles after a number of calls, so it gets much more traffic than the measurement has. */
async function warmUpTurn(): Promise<Sample> {
  const [compilerSeconds, cpuBefore] = [meterCompiler(cluster.pids), cpuSecondsOf(cluster.pids)]
  await traffic.during(() => sleep(plan.warmUpMs), compilerSeconds ? jvmWarmUpSpeed : warmUpSpeed)
  const cpuSeconds = cpuSecondsOf(cluster.pids) - cpuBefore
  return compilerSeconds ? { [diagnostics.compilerPercent]: (100 * compilerSeconds()) / cpuSeconds } : {}
}

async function findVictimsGroup(): Promise<string> {
  for (let number = 0; number < groupsTriedMax; number++) {
    const name = `group-${number}`
    await admin.resetOffsets(name, { topics: steadyLibraries, to: 'beginning' })
    await restoreLeaders(admin)
    if ((await admin.describeGroup(name)).coordinator === victimId) return name
  }
  throw new Error(`broker ${victimId} coordinates none of ${groupsTriedMax} groups`)
}

/** The partitions whose preferred leader is the victim. */
async function victimsPartitions() {
  return (await admin.describeTopics(steadyLibraries)).flatMap(({ name, partitions }) =>
    partitions.filter(({ replicas }) => replicas[0] === victimId).map((one) => ({ ...one, topic: name })),
  )
}

/** Resolves when the victim leads its partitions and coordinates the group, and the clients have had time to notice. */
function reinstateVictim(): Promise<void> {
  return untilPolled('the victim keeps its partitions and its group', async () => {
    await untilInSync(admin)
    await restoreLeaders(admin)
    await sleep(settleMs)
    const [partitions, { coordinator }] = await Promise.all([victimsPartitions(), admin.describeGroup(group)])
    return (
      coordinator === victimId &&
      partitions.length > 0 &&
      partitions.every(({ leader }) => leader === victimId)
    )
  })
}

async function suffer(fault: Fault, ms: number): Promise<void> {
  const heal = fault.inject(victim)
  await sleep(ms)
  heal()
}

async function logController(): Promise<void> {
  if ((await admin.describeQuorum()).leader === victimId) log('the victim is also the active controller')
}

/** A hang's operations include those during the victim's return, which prepares the next hang. */
async function measureHangs(fault: Fault): Promise<Sample> {
  const hangs: TimedOperation[][] = []
  await traffic.during(reinstateVictim)
  while (hangs.length < (options.rounds ?? plan.hangs)) {
    await logController()
    const operations = await traffic.during(async () => {
      // The hangs must not all meet the clients and the broker's timers at the same point.
      await sleep(Math.random() * 1000)
      await suffer(fault, options.seconds === undefined ? plan.hangMs : 1000 * options.seconds)
      await reinstateVictim()
    })
    const worst = Object.entries(worstWaits(operations)).map(
      ([metric, value]) => `${metric} ${Math.round(value)}`,
    )
    log(`hang ${hangs.push(operations)}: ${worst.join('; ')}`)
  }
  return hangsSample(hangs)
}

async function measureLasting(fault: Fault): Promise<Sample> {
  // Compilers that are still busy after the warm-up would inflate the healthy median, and so flatter the sick one.
  await traffic.during(() => sleep(plan.warmUpMs))
  await traffic.during(reinstateVictim)
  const partitions = await victimsPartitions()
  const healthy = await traffic.during(() => sleep(plan.healthyMs))
  await logController()
  log(`the fault starts at ${new Date().toISOString()}`)
  const sickMs = options.seconds === undefined ? plan.sickMs : 1000 * options.seconds
  const sick = await traffic.during(() => suffer(fault, plan.reactionMs + sickMs))
  // Two thirds of the records go to healthy leaders, so the median of all records would hide the fault.
  const isAffected = ({ kind, library, number }: TimedOperation) =>
    kind === 'commit' ||
    partitions.some(({ topic, index }) => topic === library && index === number % steadyPartitions)
  for (const [phase, operations] of Object.entries({ healthy, sick })) {
    const sends = operations.filter(({ kind }) => kind === 'send')
    const [own, others] = [sends.filter(isAffected), sends.filter((one) => !isAffected(one))]
    log(`${phase}, median send in ms: ${timelineOf(own)}; on the other partitions: ${timelineOf(others)}`)
  }
  return {
    ...mediansSample(healthy.filter(isAffected), sick.filter(isAffected), plan.reactionMs),
    ...worstWaits(sick),
  }
}
