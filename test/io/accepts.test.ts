// @slow
import { spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import { HandshakeQueue } from '../../src/io/handshake-queue.ts'
import { LoopBudget } from '../../src/io/loop-budget.ts'
import { NodeNet } from '../../src/io/node-net.ts'
import { newDirectory } from '../support/directory.ts'

const soon = (callback: () => void): void => void setImmediate(callback)

t.test('waiting connections do not take a turn each', async (t) => {
  const net = new NodeNet()
  const budget = new LoopBudget({ monotonic: () => 0, soon }, 5, undefined, net)
  const turns: number[] = []
  const listening = await net.listen({ host: '127.0.0.1', port: 0 }, (connection) => {
    turns.push(budget.turn)
    connection.destroy()
  })
  t.teardown(() => listening.close())
  for (let i = 0; i < 50; i++) connect(listening.port, listening.host).on('error', () => {})
  while (turns.length < 50) await budget.nextTurn()
  t.ok(new Set(turns).size < 10, `accepted in the turns ${turns.join()}`)
})

t.test('waiting handshakes do not take a turn each', async (t) => {
  const clock = { monotonic: () => 0, soon }
  const budget = new LoopBudget(clock, 5, undefined, new NodeNet())
  const queue = new HandshakeQueue(clock)
  const turns: number[] = []
  for (let i = 0; i < 50; i++) queue.add(() => turns.push(budget.turn))
  while (turns.length < 50) await budget.nextTurn()
  t.equal(new Set(turns).size, 1)
})

t.test('endless connections postpone a turn by 10 ms', async (t) => {
  let nowMs = 0
  const budget = new LoopBudget({ monotonic: () => nowMs, soon }, 5, undefined, {
    acceptedCount: () => ++nowMs,
  })
  await budget.nextTurn()
  t.equal(nowMs, 11)
})

t.test('workers of node:cluster get free ports of their own', async (t) => {
  const file = join(newDirectory(t), 'workers.mjs')
  writeFileSync(
    file,
    `import cluster from 'node:cluster'
    import { once } from 'node:events'
    import { NodeNet } from '${new URL('../../src/io/node-net.ts', import.meta.url).href}'
    if (cluster.isPrimary) {
      const ports = await Promise.all([1, 2].map(() => once(cluster.fork(), 'message')))
      process.stdout.write(String(new Set(ports.map(([port]) => port)).size), () => process.exit())
    } else process.send((await new NodeNet().listen({ host: '127.0.0.1', port: 0 }, () => {})).port)`,
  )
  t.equal(spawnSync(process.execPath, [file], { encoding: 'utf8', timeout: 60_000 }).stdout, '2')
})
