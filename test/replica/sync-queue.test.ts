import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { roundTasksMax, SyncQueue } from '../../src/replica/sync-queue.ts'

/** Returns how many tasks start during a round that begins with `waiting` tasks, while `later` more arrive. */
async function roundLength(waiting: number, later: number): Promise<number> {
  const queue = new SyncQueue(1, { monotonic: () => 0 })
  let started = 0
  const sync = async (): Promise<void> => {
    started++
    await nextTurn()
  }
  queue.request({ sync: () => nextTurn() })
  for (let n = 0; n < waiting; n++) queue.request({ sync })
  const ended = queue.whenRoundEnds()
  for (let n = 0; n < later; n++) queue.request({ sync })
  await ended
  return started
}

t.test('a round covers the tasks that were waiting when it began, up to a limit', async (t) => {
  t.equal(await roundLength(0, 5), 0)
  t.equal(await roundLength(3, 5), 3)
  t.equal(await roundLength(2 * roundTasksMax, 0), roundTasksMax)
})

t.test('first syncs leave one slot to the other replicas, and keep their place in the queue', async (t) => {
  let nowMs = 0
  const queue = new SyncQueue(3, { monotonic: () => nowMs })
  const started = new Map<string, () => void>()
  for (const name of ['new 1', 'new 2', 'new 3', 'old 1', 'old 2', 'old 3']) {
    const sync = () => new Promise<void>((finish) => started.set(name, finish))
    queue.request({ isFirst: name.startsWith('new'), sync })
    nowMs++
  }
  t.strictSame([...started.keys()], ['new 1', 'new 2', 'old 1'])
  t.equal(queue.delayMs, 4, 'the delay is that of the oldest waiting task')
  for (const name of ['old 1', 'new 1', 'new 2']) {
    started.get(name)?.()
    await nextTurn()
  }
  t.strictSame([...started.keys()].slice(3), ['old 2', 'new 3', 'old 3'])
})
