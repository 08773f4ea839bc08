/** One turn of one library. The only argument is a `Work` in JSON, and the output is a `Sample`. */
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Sample } from '../benchmark.ts'
import { libraries } from './libraries.ts'
import type { Work } from './work.ts'

const recordsPerCall = 1000
const concurrentCalls = 4

const work = JSON.parse(process.argv[2] ?? '') as Work
const { topic, kind, count, valueBytes } = work
const open = libraries[work.library]
if (open === undefined) throw new Error(`there is no library '${work.library}'`)
const library = await open(work)
const value = Buffer.alloc(valueBytes, 'x')
const values = Array.from({ length: recordsPerCall }, () => value)

async function run(total: number): Promise<void> {
  if (kind === 'consume') {
    const bytes = await library.consume(topic, total)
    // The first record of each partition is empty.
    if (bytes < total * valueBytes * 0.99) throw new Error(`${total} records had only ${bytes} bytes`)
  } else if (kind === 'single') {
    for (let sent = 0; sent < total; sent++) await library.send(topic, [value])
  } else {
    let left = total
    const sendUntilDone = async (): Promise<void> => {
      while (left > 0) {
        left -= recordsPerCall
        await library.send(topic, values)
      }
    }
    await Promise.all(Array.from({ length: concurrentCalls }, sendUntilDone))
  }
}

// Warms up connections, metadata and compiled code.
await run(Math.min(count, kind === 'single' ? 200 : 20_000))

const delay = monitorEventLoopDelay({ resolution: 1 })
delay.enable()
const [cpuBefore, startMs] = [process.cpuUsage(), performance.now()]
await run(count)
const seconds = (performance.now() - startMs) / 1000
const { user, system } = process.cpuUsage(cpuBefore)
const sample: Sample = {
  'records/s': count / seconds,
  'CPU µs/record': (user + system) / count,
  'peak MB': process.resourceUsage().maxRSS / 1024,
  'event loop delay, p99 ms': delay.percentile(99) / 1e6,
}
process.stdout.write(`${JSON.stringify(sample)}\n`)

// A library that is slow to close must not delay the next turn.
await Promise.race([library.close(), sleep(2000)])
process.exit(0)
