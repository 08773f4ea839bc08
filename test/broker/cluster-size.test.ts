import t from 'tap'
import { checkClusterSize, formingMs } from '../../src/broker/cluster-size.ts'
import { Settings } from '../../src/config/settings.ts'
import { emptyClusterState } from '../../src/machines/cluster/state.ts'

interface Case {
  readonly voters: readonly number[]
  readonly founders?: readonly number[]
  readonly named?: string
  readonly retired?: number
  readonly factor?: number
  readonly isAlone?: boolean
}

/** `formed` lets the time for forming pass, with these controllers by then. */
function start({ voters, founders = voters, named = '', retired = -1, factor, isAlone = false }: Case) {
  const settings = new Settings()
  if (factor !== undefined) settings.set('default.replication.factor', `${factor}`, 'file')
  const image = emptyClusterState()
  image.brokerConfigs.set('', new Map([['lograft.controllers', named]]))
  image.retired.add(retired)
  const size = { settings, image, voters, founders }
  const events: string[] = []
  const due: (() => void)[] = []
  const setTimer = (ms: number, callback: () => void) => {
    if (ms <= formingMs) due.push(callback)
    return { cancel() {} }
  }
  checkClusterSize(
    { setTimer },
    isAlone,
    () => size,
    ({ event }) => void events.push(event),
  )
  const formed = (later = voters): string[] => {
    size.voters = later
    for (const callback of due) callback()
    return events
  }
  return { events, formed }
}

t.test('an even number of controllers is reported, unless it is about to change', async (t) => {
  const even = ['cluster.controllers.even']
  t.strictSame(start({ voters: [1, 2] }).events, even)
  t.strictSame(start({ voters: [1, 2], founders: [1, 2, 3], retired: 3 }).events, even)
  t.strictSame(start({ voters: [1, 2, 3], founders: [1, 2] }).formed(), [], 'it has grown')
  t.strictSame(start({ voters: [1, 2], founders: [1], named: '1,2,3' }).formed(), [], 'it is growing')
  t.strictSame(start({ voters: [1, 2], founders: [1, 2, 3] }).formed(), [], 'a disk is being replaced')
})

t.test(
  'a replication factor above the number of brokers is reported once they had time to join',
  async (t) => {
    const few = ['cluster.brokers.few']
    t.strictSame(start({ voters: [1], factor: 3, isAlone: true }).events, few)
    t.strictSame(start({ voters: [1], isAlone: true }).formed(), [], 'the built-in default')
    const waiting = start({ voters: [1], factor: 3 })
    t.strictSame(waiting.events, [])
    t.strictSame(waiting.formed(), few)
    t.strictSame(start({ voters: [1], factor: 3 }).formed([1, 2, 3]), [])
  },
)
