/** A large state: its images are rare, and are encoded and decoded without blocking the event loop. */
import t from 'tap'
import type { Steps } from '../../src/base/steps.ts'
import { Executor } from '../../src/executor/executor.ts'
import type { Replica } from '../../src/replica/replica.ts'
import { Broker } from '../replica/fixture.ts'
import { counters } from './counters.ts'

/** The steps of an image continue for as long as `isHeld` is set. */
async function start(imageEveryBytes = 1 << 20) {
  const broker = new Broker()
  const replica = await broker.open()
  const control = { isHeld: false, images: 0, onStep: () => {} }
  function* steps<T>(result: T): Steps<T> {
    while (control.isHeld) {
      yield
      control.onStep()
    }
    return result
  }
  const open = (on: Replica = replica) =>
    Executor.open({
      machine: {
        ...counters,
        image: {
          ...counters.image,
          encodeInSteps(state) {
            control.images++
            return steps(counters.image.encode(state))
          },
          decodeInSteps: (image) => steps(counters.image.decode(image)),
        },
      },
      replica: on,
      clock: broker.clock,
      settings: { imageEveryBytes, imageEveryChanges: 1, commandsPendingMax: 100 },
      notLeader: 'NOT_COORDINATOR',
      onEvent: (event) => broker.events.push(event),
    })
  const settled = async <T>(promise: Promise<T>) =>
    (await Promise.all([promise, broker.clock.advance(10)]))[0]
  return { replica, control, open, settled, executor: await settled(open()) }
}

t.test('commands are decided between the steps of an image, which does not include them', async (t) => {
  const { replica, control, executor, settled } = await start()
  const added = new Promise<number>((resolve) => {
    control.isHeld = true
    control.onStep = () => {
      control.isHeld = false
      resolve(executor.execute({ type: 'add', name: 'x', by: 1 }))
      t.equal(
        executor.query(({ totals }) => totals.get('x')),
        6,
      )
    }
  })
  const written = t.capture(replica.maintenance.images, 'write', replica.maintenance.images.write)
  await settled(executor.execute({ type: 'add', name: 'x', by: 5 }))
  t.equal(await settled(added), 6)
  t.equal(String(written.args()[0]?.[2]), '[["x",5]]')
})

t.test('an executor that closes during the steps writes no image', async (t) => {
  const { replica, control, executor, settled } = await start()
  control.isHeld = true
  control.onStep = () => executor.close()
  await settled(executor.execute({ type: 'add', name: 'x', by: 5 }))
  t.equal(control.images, 1)
  t.equal(replica.maintenance.images.newest(), null)
})

t.test('an image is loaded in steps', async (t) => {
  const { control, executor, open, settled } = await start()
  await settled(executor.execute({ type: 'add', name: 'x', by: 5 }))
  executor.close()
  let steps = 0
  control.isHeld = true
  control.onStep = () => {
    control.isHeld = ++steps < 3
  }
  const reopened = await settled(open())
  t.same([steps, reopened.query(({ totals }) => totals.get('x'))], [3, 5])
})

t.test('the next image of a large state waits until the log has grown in proportion', async (t) => {
  const { control, executor, settled } = await start(1000)
  const add = (name: string) => settled(executor.execute({ type: 'add', name, by: 1 }))
  await add('x'.repeat(21_000))
  for (let n = 0; n < 20; n++) await add('y')
  t.equal(control.images, 1)
  await add('z'.repeat(10_000))
  t.equal(control.images, 2)
})
