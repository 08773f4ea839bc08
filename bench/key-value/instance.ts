/** One instance of the application, as a `LineProgram`. Its arguments are the product, an address and a topic or bucket. */
import assert from 'node:assert/strict'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../bundled-client.ts'
import { type Counters, lograftCounters, natsCounters, openTable } from './counters.ts'

export interface Report {
  /** For each key, the number of increments and the highest result. */
  readonly keys: [key: string, tally: { updates: number; highest: number }][]
  readonly longestMs: number
}

const [product, address = '', name = ''] = process.argv.slice(2)
let counters: Counters | undefined

async function increment(keyCount = 1, inFlight = 1, ms = 0): Promise<Report> {
  counters ??= await (product === 'lograft' ? lograftCounters : natsCounters)(address, name)
  const keys = new Map<string, Report['keys'][number][1]>()
  const end = performance.now() + ms
  let longestMs = 0
  const caller = async (opened: Counters) => {
    for (let start = performance.now(); start < end; start = performance.now()) {
      const key = `key-${Math.floor(Math.random() * keyCount)}`
      const count = await opened.increment(key)
      const { updates = 0, highest = 0 } = keys.get(key) ?? {}
      keys.set(key, { updates: updates + 1, highest: Math.max(highest, count) })
      longestMs = Math.max(longestMs, performance.now() - start)
    }
  }
  await Promise.all(Array<Counters>(inFlight).fill(counters).map(caller))
  return { keys: [...keys], longestMs }
}

function heapMegabytes(): number {
  globalThis.gc?.()
  return process.memoryUsage().heapUsed / 1e6
}

/** Opens a table and closes it, which saves a snapshot if it was built from events. */
async function load(keyCount = 0) {
  await using client = new Client({ bootstrap: address })
  const heapBefore = heapMegabytes()
  const start = performance.now()
  const table = await openTable(client, name, 1)
  const startMs = performance.now() - start
  assert.equal(table.size, keyCount)
  const megabytes = heapMegabytes() - heapBefore
  const delays = monitorEventLoopDelay({ resolution: 1 })
  delays.enable()
  // The histogram records nothing before its first tick.
  await sleep(10)
  await table.close()
  delays.disable()
  assert.equal((await client.snapshots.list(name, { name: 'counts' })).length, 1)
  return { startMs, megabytes, stallMs: delays.max / 1e6 }
}

export type Load = Awaited<ReturnType<typeof load>>

for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...args] = line.split(' ')
  console.log(JSON.stringify(await (command === 'load' ? load : increment)(...args.map(Number))))
}
process.exit()
