/** One turn of one library. The only argument is a `Turn` in JSON, and the output is a `Sample`. */
import { randomBytes, randomInt, randomUUID } from 'node:crypto'
import { libraries } from './libraries.ts'
import type { Order, Turn } from './turn.ts'

const ordersInFlight = 5000

const turn = JSON.parse(process.argv[2] ?? '') as Turn
const { verb, count } = turn
const library = await libraries[turn.library](turn)
const notes = randomBytes(50 * ordersInFlight).toString('hex')
const orders = Array.from({ length: verb === 'send' ? count : 0 }, (_, id): Order => {
  const start = 100 * (id % ordersInFlight)
  const [customer, note] = [`customer-${randomInt(100_000)}`, notes.slice(start, start + 100)]
  // Parsing gives flat strings, as a service has them after a request.
  return JSON.parse(JSON.stringify({ id, customer, cents: randomInt(100_000), note, tags: ['web', 'eu'] }))
})

const before = process.cpuUsage()
if (verb === 'send') {
  for (let at = 0; at < count; at += ordersInFlight) await library.send(orders.slice(at, at + ordersInFlight))
} else {
  let [seen, sum] = [0, 0]
  await library.loop(`bench-${randomUUID()}`, ({ id }) => {
    sum += id
    return ++seen === count
  })
  if (sum !== (count * (count - 1)) / 2) throw new Error(`the ids of ${count} orders have the sum ${sum}`)
}
const { user, system } = process.cpuUsage(before)
process.stdout.write(`${JSON.stringify({ 'CPU µs/record': (user + system) / count })}\n`, () =>
  process.exit(0),
)
