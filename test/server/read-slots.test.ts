import t from 'tap'
import { WaitList } from '../../src/io/waiting.ts'
import { readLinesOf } from '../../src/server/read-slots.ts'
import { turns } from './world.ts'

t.test('however many connections wait, a turn has one cached read and two from the disk', async (t) => {
  const [turn, disk] = [new WaitList(), new WaitList()]
  const lines = readLinesOf({ nextTurn: () => turn.wait() })
  const started: string[] = []
  for (const name of 'abcde') {
    lines.disk.run(() => {
      started.push(`disk ${name}`)
      return disk.wait()
    })
    lines.cached.run(async () => void started.push(`cached ${name}`))
  }
  const nextTurn = async () => {
    await turns(1)
    turn.resolveAll()
    await turns(1)
    return started.splice(0)
  }
  t.strictSame(started.splice(0), ['disk a', 'cached a', 'disk b'])
  t.strictSame(await nextTurn(), ['cached b'], 'a slow disk does not delay cached reads')
  disk.resolveAll()
  t.strictSame(await nextTurn(), ['cached c', 'disk c', 'disk d'])
})

for (const busy of ['usual', 'newClient'] as const) {
  t.test(`a steady stream of ${busy} reads starves no other`, async (t) => {
    const { small } = readLinesOf({ nextTurn: async () => {} })
    let left = 100
    const repeat = async () => {
      await Promise.resolve()
      if (--left > 0) small.run(repeat, busy)
    }
    small.run(repeat, busy)
    const others = (['newClient', 'slowClient'] as const).map(
      (priority) => new Promise<number>((resolve) => small.run(async () => resolve(left), priority)),
    )
    for (const leftThen of await Promise.all(others)) t.ok(leftThen > 80)
  })
}
