/**
 * lograft's producer, which sends as fast as it can, like the batched sends of the benchmark `client`.
 * clients.ts describes the commands.
 */
import { createInterface } from 'node:readline'
import { libraries } from '../client/libraries.ts'
import type { Library } from '../client/work.ts'
import type { Transfer } from '../samples.ts'

const recordsPerCall = 1000
const concurrentCalls = 4

interface Flood {
  readonly library: Library
  readonly topic: string
  readonly valueBytes: number
}

async function open(bootstrap: string, topic: string, valueBytes: number): Promise<Flood> {
  const work = { library: 'lograft', bootstrap, topic, kind: 'batched', valueBytes, count: 0 } as const
  const library = await libraries[work.library]?.(work)
  if (library === undefined) throw new Error(`there is no library '${work.library}'`)
  // Connecting and getting a producer id are not part of a turn.
  await library.send(topic, [Buffer.alloc(valueBytes)])
  return { library, topic, valueBytes }
}

async function run({ library, topic, valueBytes }: Flood, seconds: number): Promise<Transfer> {
  const values = Array.from({ length: recordsPerCall }, () => Buffer.alloc(valueBytes, 'x'))
  const startMs = performance.now()
  const elapsed = () => (performance.now() - startMs) / 1000
  let bytes = 0
  const sendUntilDone = async (): Promise<void> => {
    while (elapsed() < seconds) {
      await library.send(topic, values)
      bytes += recordsPerCall * valueBytes
    }
  }
  await Promise.all(Array.from({ length: concurrentCalls }, sendUntilDone))
  return { bytes, seconds: elapsed() }
}

// Each turn has its own topic, so only one load is open at a time.
let flood: Flood | undefined
for await (const line of createInterface({ input: process.stdin })) {
  const [command, bootstrap = '', topic = '', argument] = line.split(' ')
  let response = {}
  if (command === 'flood') flood = await open(bootstrap, topic, Number(argument))
  else if (command === 'run' && flood !== undefined) response = await run(flood, Number(argument))
  else if (command === 'close') await flood?.library.close()
  else throw new Error(`unexpected command '${line}'`)
  process.stdout.write(`${JSON.stringify(response)}\n`)
}
process.exit(0)
