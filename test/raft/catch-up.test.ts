import t from 'tap'
import { CatchUp } from '../../src/raft/catch-up.ts'

const begin = () =>
  new CatchUp({ voters: [1, 2, 3], revision: 0, newVoters: [3], end: 10, nowMs: 0, roundMsMax: 1000 })

t.test('a slow round is followed by another if the log has grown', async (t) => {
  const catchUp = begin()
  catchUp.advanced(3, 10, 20, 5000)
  t.notOk(catchUp.isDone)
  catchUp.advanced(3, 20, 21, 5100)
  t.ok(catchUp.isDone)
})

t.test('a new voter with the whole log has caught up, however slow its round was', async (t) => {
  const catchUp = begin()
  catchUp.advanced(3, 10, 10, 5000)
  t.ok(catchUp.isDone)
})
