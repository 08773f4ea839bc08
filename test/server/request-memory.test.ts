import t from 'tap'
import { unrestricted } from '../../src/handlers/access.ts'
import { handler, noResponse } from '../../src/handlers/handler.ts'
import { Produce } from '../../src/protocol/apis/produce.ts'
import { RequestMemory } from '../../src/server/request-memory.ts'
import { startServer } from './fixture.ts'
import { turns } from './world.ts'

/** A connection that reads requests and takes memory for them. */
class ReadingConnection {
  readonly memory: RequestMemory
  asked = 0
  mayRead: boolean
  constructor(memory: RequestMemory) {
    this.memory = memory
    this.mayRead = memory.mayRead(this)
  }
  readAgain(): void {
    this.asked++
    this.mayRead = this.memory.mayRead(this)
  }
}

t.test(
  'above the bound only the first in line reads, and the others follow when there is room',
  async (t) => {
    const memory = new RequestMemory(100)
    memory.take(100)
    memory.incompleteBytes = 100
    const [first, second, third] = [
      new ReadingConnection(memory),
      new ReadingConnection(memory),
      new ReadingConnection(memory),
    ]
    t.same([first.mayRead, second.mayRead, third.mayRead], [true, false, false])
    memory.take(50)
    memory.release(20)
    t.same([first.mayRead, second.mayRead, third.mayRead], [true, false, false], 'still over the bound')
    memory.leave(first)
    t.same([second.mayRead, third.mayRead], [true, false], 'the next in line takes its place')
    memory.release(60)
    t.same([second.mayRead, third.mayRead], [true, true])
    t.equal(memory.used, 70)
    t.ok(memory.mayRead(first), 'nobody is in line any more')
  },
)

t.test('incomplete requests that fill the memory do not wait for each other forever', async (t) => {
  const memory = new RequestMemory(100)
  let whole = 0
  class Half {
    bytes = 0
    isReading = memory.mayRead(this)
    readAgain(): void {
      this.isReading = memory.mayRead(this)
    }
    /** Receives ten bytes of a request of 80. A complete request gets its response and releases its bytes. */
    receive(): void {
      memory.take(10)
      this.bytes += 10
      memory.incompleteBytes += 10
      if (this.bytes === 80) {
        whole++
        memory.incompleteBytes -= 80
        memory.leave(this)
        memory.release(80)
      } else this.isReading = memory.mayRead(this)
    }
  }
  const halves = Array.from({ length: 5 }, () => new Half())
  let mostUsed = 0
  for (let round = 0; round < 100; round++) {
    for (const half of halves) {
      if (half.isReading && half.bytes < 80) half.receive()
      mostUsed = Math.max(mostUsed, memory.used)
    }
  }
  t.equal(whole, 5)
  t.equal(memory.used, 0)
  t.ok(mostUsed <= 100 + 80 + 5 * 10, `the bound, one frame, and a read of each: ${mostUsed}`)
})

t.test('a produce request counts until it is complete, even if its client has disconnected', async (t) => {
  const waiting: (() => void)[] = []
  const wait = () => new Promise<typeof noResponse>((resolve) => waiting.push(() => resolve(noResponse)))
  const { server, client } = await startServer([
    handler(Produce, unrestricted, wait, { ordering: 'pipelined', releasesFrame: true }),
  ])
  const one = await client()
  const partitionData = [{ index: 0, records: [Buffer.alloc(10_000)] }]
  one.ask(Produce, 9, { acks: 0, timeoutMs: 0, topicData: [{ name: 'events', partitionData }] })
  await turns()
  one.end()
  await one.closed
  await turns()
  t.ok(server.memory.requestBytes > 10_000)
  waiting[0]?.()
  await turns()
  t.equal(server.memory.requestBytes, 0)
  await server.close(0)
})
