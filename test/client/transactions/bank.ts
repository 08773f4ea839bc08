/**
 * Transfers between the accounts of a bank, by several processes in transactions, while these processes and the brokers
 * are killed. A reader with read_committed checks at each moment that every transfer has changed both accounts, once.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Client } from '../../../client/client.ts'
import { startProcessCluster } from '../../support/process-cluster.ts'
import { environment } from '../../support/processes.ts'
import { randomFor } from '../../support/random.ts'
import { until } from '../../support/until.ts'
import { BrokerKiller } from '../contract/broker-killer.ts'

const random = randomFor('bank')

export interface Transfer {
  readonly id: number
  readonly from: number
  readonly to: number
  readonly amount: number
}

/** What a transfer changes in one account. */
export interface Change {
  readonly id: number
  readonly account: number
  readonly by: number
}

export interface BankReport {
  readonly transfers: number
  readonly brokerKills: number
  readonly workerKills: number
  /** Empty when every transfer counts once. */
  readonly errors: readonly string[]
}

const accounts = 20
export const accountPartitions = 4
const workerCount = 3
/** A transfer that has changed only one account for so long is torn. */
const halfDoneMsMax = 60_000

/** @param kills how many processes to kill, brokers and workers together */
export async function runBank(
  kills: number,
  onProgress: (line: string) => void = () => {},
): Promise<BankReport> {
  const cluster = await startProcessCluster({ count: 3 })
  const client = new Client({ bootstrap: cluster.bootstrap, requestTimeoutMs: 3000, connectTimeoutMs: 1000 })
  const workers = Array.from({ length: workerCount }, (_, i) => new Worker(cluster.bootstrap, `worker-${i}`))
  const books = new Books()
  try {
    const admin = client.admin()
    await admin.createTopics([
      { name: 'transfers', partitions: 4, replicationFactor: 3 },
      { name: 'accounts', partitions: accountPartitions, replicationFactor: 3 },
    ])
    const reader = client.consumer({ topics: ['accounts'], from: 'beginning', isolation: 'read_committed' })
    const reading = books.follow(reader)
    for (const worker of workers) worker.start()

    const killer = new BrokerKiller(cluster, admin)
    const killing = killer.run()
    let workerKills = 0
    const sent: Promise<unknown>[] = []
    const producer = client.producer()
    const count = () => workerKills + killer.killed.length
    while (count() < kills && books.errors.length === 0) {
      for (let i = 0; i < 50; i++)
        sent.push(producer.send({ topic: 'transfers', value: newTransfer(sent.length) }))
      // The next kill hits work in progress: some transfers are done, and others are not.
      const goal = books.done + 20
      await Promise.race([
        until('transfers go on', () => books.done >= goal || books.errors.length > 0),
        killing,
      ])
      await delay(random.float() * 200)
      await workers[random.below(workers.length)]?.restart()
      workerKills++
      books.check()
      if (workerKills % 10 === 0)
        onProgress(
          `${count()} kills; ${books.done} of ${sent.length} transfers are done, ${books.halfDone} half done`,
        )
    }
    killer.stop()
    await killing
    await Promise.all(sent)
    const isOver = () => books.errors.length > 0 || books.done === sent.length
    await until(() => `${sent.length} transfers, of which ${books.done} are done`, isOver, 90_000).catch(
      (error: Error) => books.errors.push(error.message),
    )
    await reader.close()
    await reading

    const again = new Books()
    await again.follow(
      client.consumer({
        topics: ['accounts'],
        from: 'beginning',
        isolation: 'read_committed',
        stopAtEnd: true,
      }),
    )
    if (again.total !== 0) again.errors.push(`the accounts have ${again.total} together, not 0`)
    if (again.done !== sent.length)
      again.errors.push(`a second reader finds ${again.done} of ${sent.length} transfers`)
    const errors = [...books.errors, ...again.errors, ...workers.flatMap(({ errors }) => errors)]
    return { transfers: sent.length, brokerKills: killer.killed.length, workerKills, errors }
  } finally {
    await Promise.all(workers.map((worker) => worker.kill()))
    await client.close({ timeoutMs: 1000 })
    await cluster.close()
  }
}

function newTransfer(id: number): string {
  const from = random.below(accounts)
  const to = (from + 1 + random.below(accounts - 1)) % accounts
  const transfer: Transfer = { id, from, to, amount: 1 + random.below(100) }
  return JSON.stringify(transfer)
}

/** What a reader knows of the transfers. */
class Books {
  readonly errors: string[] = []
  /** What all accounts have together. They begin with nothing. */
  total = 0
  done = 0
  /** The first change of transfers that have changed only one account so far. */
  readonly #halves = new Map<number, { readonly change: Change; readonly sinceMs: number }>()
  readonly #done = new Set<number>()

  get halfDone(): number {
    return this.#halves.size
  }

  async follow(records: AsyncIterable<{ readonly value: Buffer | null }>): Promise<void> {
    for await (const { value } of records) this.#add(JSON.parse(String(value)) as Change)
  }

  #add(change: Change): void {
    const { id, account, by } = change
    this.total += by
    const half = this.#halves.get(id)
    if (this.#done.has(id) || half?.change.account === account) {
      this.errors.push(`transfer ${id} has changed account ${account} twice`)
    } else if (half === undefined) {
      this.#halves.set(id, { change, sinceMs: performance.now() })
    } else {
      if (half.change.by !== -by)
        this.errors.push(`transfer ${id} has changed the total by ${half.change.by + by}`)
      this.#halves.delete(id)
      this.#done.add(id)
      this.done++
    }
  }

  /** The accounts have nothing together, but for the transfers of which one record is still on its way. */
  check(): void {
    let underWay = 0
    for (const [id, { change, sinceMs }] of this.#halves) {
      underWay += change.by
      if (performance.now() - sinceMs > halfDoneMsMax)
        this.errors.push(`transfer ${id} has changed account ${change.account} only`)
    }
    if (this.total !== underWay) this.errors.push(`the total is ${this.total}, and ${underWay} is under way`)
  }
}

class Worker {
  readonly errors: string[] = []
  readonly #args: readonly string[]
  #process: ChildProcess | null = null

  constructor(bootstrap: string, name: string) {
    this.#args = [bootstrap, name]
  }

  start(): void {
    const script = fileURLToPath(new URL('bank-worker.ts', import.meta.url))
    const child = spawn(process.execPath, [script, ...this.#args], {
      env: environment(),
      stdio: ['ignore', 'ignore', 'pipe'],
    })
    let text = ''
    child.stderr.on('data', (chunk: Buffer) => {
      text = `${text}${chunk}`.slice(-4000)
    })
    child.on('exit', (code) => {
      if (code !== null) this.errors.push(`worker ${this.#args[1]} has ended with exit code ${code}: ${text}`)
    })
    this.#process = child
  }

  async kill(): Promise<void> {
    const child = this.#process
    if (child === null || child.exitCode !== null || child.signalCode !== null) return
    const exited = once(child, 'exit')
    child.kill('SIGKILL')
    await exited
  }

  async restart(): Promise<void> {
    await this.kill()
    this.start()
  }
}
