import t from 'tap'
import { Refused } from '../../../src/base/errors.ts'
import { FullDisks } from '../../../src/broker/health/full-disks.ts'
import { checkMs } from '../../../src/broker/storage/disk-space.ts'
import { VirtualClock } from '../../../src/testkit/world/virtual-clock.ts'

t.test('a broker that has space again says so until its last announcement has expired', async (t) => {
  const clock = new VirtualClock()
  const outOfSpace = new Set<number>()
  const space = { isOutOfSpace: true, onChecked() {} }
  const announced: boolean[] = []
  const fullDisks = new FullDisks({
    nodeId: 1,
    clock,
    image: { brokers: new Map([[2, {}]]) } as never,
    space,
    host: { outOfSpace, setOutOfSpace: (id, isFull) => void outOfSpace[isFull ? 'add' : 'delete'](id) },
    partitions: { all: () => [] } as never,
    calls: {
      serve() {},
      async call(_to, _kind, announcement) {
        announced.push((announcement as { isOutOfSpace: boolean }).isOutOfSpace)
        throw new Refused('NETWORK_EXCEPTION')
      },
    },
  })
  for (let check = 0; check < 10; check++) {
    space.onChecked()
    space.isOutOfSpace = false
    await clock.advance(checkMs)
  }
  t.same(announced, [true, false, false, false])
  t.notOk(fullDisks.has(1))
})
