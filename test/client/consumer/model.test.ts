// @slow simulates three brokers for minutes of virtual time
import t from 'tap'
import { SerdeUnavailable } from '../../../client/client.ts'
import { PartitionReader } from '../../../client/consumer/partition-reader.ts'
import { RecordDelivery } from '../../../client/consumer/record-delivery.ts'
import { method } from '../../sim/bugs/patch.ts'
import { runModel } from './model.ts'

/** Odd seeds use the consumer protocol, and even ones the classic protocol. */
const seeds = Number(process.env.LOGRAFT_MODEL_SEEDS ?? 2)
/** A planted bug must be caught by one of so many seeds. */
const attempts = 6

t.test('no committed record is unprocessed, each key is in order, and no partition starves', async (t) => {
  const happened = new Set<string>()
  for (let seed = 1; seed <= seeds; seed++) {
    const { violations, counts } = (await runModel(seed)).value
    t.same(violations, [], `seed ${seed}`)
    for (const [name, count] of Object.entries(counts)) if (count > 0) happened.add(name)
  }
  t.same([...happened].sort(), ['closed', 'deadLetters', 'hung', 'left', 'outages', 'threw'])
})

const bugs = [
  {
    name: 'a loop that is left does not return its record',
    caughtBy: /^unprocessed/,
    plant: method(
      RecordDelivery.prototype,
      'returnCurrent',
      () =>
        function () {
          this.dropCurrent()
        },
    ),
  },
  {
    name: 'a finished record is committed although one before it is not',
    caughtBy: /^unprocessed/,
    plant: method(
      PartitionReader.prototype,
      'markProcessedBelow',
      () =>
        function () {
          this.markProcessed()
        },
    ),
  },
  {
    name: 'close does not wait for the records in progress',
    caughtBy: /^shutdown/,
    plant: method(RecordDelivery.prototype, 'drain', () => async () => {}),
  },
  {
    name: 'an outage of a serde counts as a delivery',
    caughtBy: /^dead-letter/,
    plant() {
      Object.defineProperty(SerdeUnavailable, Symbol.hasInstance, { value: () => false, configurable: true })
      return () => void Reflect.deleteProperty(SerdeUnavailable, Symbol.hasInstance)
    },
  },
  {
    name: 'a loop stays with a partition while that has records',
    caughtBy: /^starved/,
    plant() {
      const undoLimit = method(RecordDelivery.prototype, 'limitTurn', () => () => {})()
      const undoPoll = method(
        RecordDelivery.prototype,
        'poll',
        (poll) =>
          function (source: Parameters<typeof poll>[0]) {
            return poll.call(this, { ...source, itemsPerTurn: Infinity })
          },
      )()
      return () => {
        undoPoll()
        undoLimit()
      }
    },
  },
]

for (const { name, caughtBy, plant } of bugs) {
  t.test(`the model catches a planted bug: ${name}`, async (t) => {
    t.teardown(plant())
    let isCaught = false
    for (let seed = 1; seed <= attempts && !isCaught; seed++)
      isCaught = (await runModel(seed)).value.violations.some((violation) => caughtBy.test(violation))
    t.ok(isCaught)
  })
}
