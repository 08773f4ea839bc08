import t from 'tap'
import { recoverCommand } from '../../../src/broker/storage/kept-copies.ts'

t.test('the path in a suggested command is one word for a shell', async (t) => {
  t.equal(recoverCommand('/data/damaged/a-0.1.tail'), 'lograft log recover /data/damaged/a-0.1.tail')
  t.equal(
    recoverCommand("/Ann's $data/damaged/a-0.1"),
    "lograft log recover '/Ann'\\''s $data/damaged/a-0.1'",
  )
})
