/** Runs workloads against running clusters, which take turns. */
import { inTurns, settled } from '../load/sample.ts'
import type { Measured } from '../peers/peer.ts'
import type { Row } from '../report.ts'
import { cpuSecondsOf, forgetPeak, memoryOf } from '../usage.ts'
import type { Clients, Load } from './clients.ts'
import { type ContestantName, type Observed, rowsOf, type Turn } from './metrics.ts'
import { countSyscalls } from './syscalls.ts'
import { createTopic } from './topic.ts'
import type { Workload } from './workloads.ts'

export interface Contestant {
  readonly name: ContestantName
  readonly cluster: Measured
  readonly topicConfigs: Readonly<Record<string, string>>
}

export interface ContestOptions {
  readonly rounds: number
  /** Multiplies the length of every turn. */
  readonly timeScale: number
  readonly countsSyscalls: boolean
}

interface Entry extends Contestant {
  readonly load: Load
}

const warmUpTurnSeconds = 5
const countedTurnSeconds = 1

export class Contest {
  readonly #clients: Clients
  readonly #contestants: readonly Contestant[]
  readonly #options: ContestOptions

  constructor(clients: Clients, contestants: readonly Contestant[], options: ContestOptions) {
    this.#clients = clients
    this.#contestants = contestants
    this.#options = options
  }

  /** Loads each cluster for the same time. They alternate, so that no cluster has to share the cores with a cold client for longer. */
  async warmUp(workload: Workload, seconds: number): Promise<void> {
    const contestants = this.#contestants.filter(({ name }) => name !== 'unsynced')
    const entries = await this.#open(workload, contestants)
    const turns = Math.ceil(seconds / warmUpTurnSeconds)
    for (let turn = 0; turn < turns; turn++) for (const { load } of entries) await load.run(seconds / turns)
    for (const { load } of entries) await load.close()
  }

  async measure(workload: Workload): Promise<Row[]> {
    const { rounds, timeScale, countsSyscalls } = this.#options
    const entries = await this.#open(workload, this.#contestants)
    const turnOf = (entry: Entry) => (round: number) =>
      this.#turn(entry, timeScale * (round === 0 ? workload.warmUpSeconds : workload.turnSeconds))
    const turns = await inTurns(
      rounds,
      Object.fromEntries(entries.map((entry) => [entry.name, turnOf(entry)])),
    )
    const observed: Observed[] = []
    for (const entry of entries) {
      const counted = countsSyscalls ? [await this.#countedTurn(entry)] : []
      observed.push({ name: entry.name, turns: turns[entry.name] ?? [], counted })
      await entry.load.close()
    }
    return rowsOf(workload.kind, observed)
  }

  async #open(workload: Workload, contestants: readonly Contestant[]): Promise<Entry[]> {
    const entries: Entry[] = []
    for (const contestant of contestants) {
      const { name, cluster, topicConfigs } = contestant
      const topic = `${workload.name}-${name}`
      await createTopic(cluster.control, topic, workload, topicConfigs)
      entries.push({ ...contestant, load: await this.#clients.open(workload, cluster.bootstrap, topic) })
    }
    return entries
  }

  /** Work that the brokers finish after the last acknowledgement counts as theirs, and does not disturb the next turn. */
  async #turn({ cluster: { pids }, load }: Entry, seconds: number): Promise<Turn> {
    forgetPeak(pids)
    const cpuBefore = cpuSecondsOf(pids)
    const report = await load.run(seconds)
    await settled(pids, 3)
    return { ...report, cpuSeconds: cpuSecondsOf(pids) - cpuBefore, peakMegabytes: memoryOf(pids).peak }
  }

  /** A turn of its own, because tracepoints add a little to every system call on the machine. */
  async #countedTurn({ cluster, load }: Entry): Promise<Observed['counted'][number]> {
    await load.count()
    const [report, counts] = await countSyscalls(cluster.pids, () => load.run(countedTurnSeconds))
    return { ...report, ...counts }
  }
}
