/** After `close` the process exits by itself, because no timer or socket is left. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import type { Test } from 'tap'
import { environment } from '../../support/processes.ts'
import type { ContractContext } from './context.ts'

export async function processExit(t: Test, { address, newTopic }: ContractContext): Promise<void> {
  const topic = await newTopic()
  const script = `
    import { Client } from ${JSON.stringify(new URL('../../../client/client.ts', import.meta.url).href)}
    process.on('unhandledRejection', (error) => { console.error('unhandled', error); process.exit(3) })
    const client = new Client({ bootstrap: '${address}' })
    const producer = client.producer({ lingerMs: 5, compression: 'gzip' })
    await producer.send({ topic: '${topic}', value: 'x'.repeat(200_000) })
    for await (const record of client.consumer({ topics: ['${topic}'], groupId: '${topic}', from: 'beginning' })) break
    const waiting = client.consumer({ topics: ['${topic}'] })[Symbol.asyncIterator]().next()
    producer.send({ topic: '${topic}', value: 'y'.repeat(200_000) }).catch(() => {})
    await client.close()
    await waiting
    // This timer fires only while something else keeps the process alive, such as a thread that is stopping.
    let turns = 0
    setInterval(() => {
      const left = process.getActiveResourcesInfo().filter((name) => /Timeout|TCP/.test(name))
      if (++turns > 100 && left.length > 0) throw new Error('still active: ' + left)
    }, 1).unref()
  `
  // The client rightly warns when an election takes long, as it may while brokers are killed.
  const child = spawn(
    process.execPath,
    ['--disable-warning=LograftWarning', '--input-type=module', '--eval', script],
    {
      env: environment(),
      stdio: ['ignore', 'ignore', 'pipe'],
      timeout: 60_000,
      killSignal: 'SIGKILL',
    },
  )
  t.teardown(() => child.kill('SIGKILL'))
  let errors = ''
  child.stderr.on('data', (chunk: Buffer) => {
    errors += chunk
  })
  const [code] = await once(child, 'close')
  t.same([code, errors], [0, ''])
}
