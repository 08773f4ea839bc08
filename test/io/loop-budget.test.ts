import t from 'tap'
import { LoopBudget } from '../../src/io/loop-budget.ts'

t.test('long work yields every few milliseconds, however many share it', async (t) => {
  let nowMs = 0
  let turnMs = 0
  const turns: number[] = []
  const budget = new LoopBudget(
    {
      monotonic: () => nowMs,
      soon: (callback) => {
        setImmediate(() => {
          turns.push(turnMs)
          turnMs = 0
          callback()
        })
      },
    },
    5,
  )
  const left = Array(400).keys()
  const work = async (): Promise<void> => {
    for (const _ of left) {
      await budget.yieldIfSpent()
      nowMs++
      turnMs++
    }
  }
  await Promise.all(Array.from({ length: 16 }, work))
  t.ok(turns.length > 15, `${turns.length} turns for 400 ms`)
  // Each worker may have asked before the time was used up.
  t.ok(Math.max(...turns) < 5 + 16, `${Math.max(...turns)} ms in the longest turn`)
})

/** Returns the tasks that each turn has admitted. A task uses its time only after an await. */
async function admissions(taskMs: number, spentMs: number): Promise<number[][]> {
  let nowMs = 0
  const budget = new LoopBudget({ monotonic: () => nowMs, soon: setImmediate }, 5)
  const turns = new Map<number, number[]>()
  const run = async (task: number): Promise<void> => {
    await budget.admit()
    await Promise.resolve()
    nowMs += taskMs
    turns.set(budget.turn, [...(turns.get(budget.turn) ?? []), task])
  }
  setImmediate(() => {
    if (!budget.isSpent) nowMs += spentMs
  })
  await Promise.all([run(1).then(() => run(5)), run(2), run(3), run(4)])
  return [...turns.values()]
}

t.test('concurrent tasks are admitted in order, a few milliseconds of them in each turn', async (t) => {
  t.strictSame(await admissions(3, 0), [[1, 2], [3, 4], [5]])
  t.strictSame(
    await admissions(3, 8),
    [
      [1, 2, 3],
      [4, 5],
    ],
    'or as long as other work took',
  )
})

t.test('a loop gets half of the time while a connection spends every turn', async (t) => {
  let [nowMs, turns] = [0, 0]
  const budget = new LoopBudget({ monotonic: () => nowMs, soon: setImmediate }, 5)
  const greedy = {
    bytes: 0,
    resume() {
      nowMs += 20
      turns++
      budget.join(greedy)
    },
  }
  budget.join(greedy)
  for (let step = 0; step < 200; step++) {
    if (budget.needsAdmission) await budget.admit()
    nowMs++
  }
  budget.leave(greedy)
  t.equal(turns, 10)
})
