// @slow simulates a group for many minutes of virtual time
import t from 'tap'
import type { ConsumerOptions } from '../../../client/client.ts'
import { FirstStart } from '../../../client/consumer/first-start.ts'
import type { PartitionReader } from '../../../client/consumer/partition-reader.ts'
import { method } from '../../sim/bugs/patch.ts'
import { runLife, type Variant } from './group-life.ts'

const seeds = Array.from({ length: Number(process.env.LOGRAFT_MODEL_SEEDS ?? 2) }, (_, i) => i + 1)

function looping(own: Partial<ConsumerOptions>, usesPattern = false): Variant {
  return {
    usesPattern,
    startsAtEnd: own.from === 'end',
    async read(client, options, model) {
      for await (const record of client.consumer({ ...options, ...own })) model.delivered(record)
    },
  }
}

const variants: Record<string, Variant> = {
  'no options': looping({}),
  "from: 'end'": looping({ from: 'end' }),
  "a pattern and from: 'end'": looping({ from: 'end' }, true),
}

const occurred = new Set<string>()

for (const [name, variant] of Object.entries(variants)) {
  for (const protocol of ['classic', 'consumer'] as const) {
    t.test(`a group with ${name} misses no record, with the ${protocol} protocol`, async (t) => {
      for (const seed of seeds) {
        const { violations, events } = await runLife(variant, protocol, seed)
        t.same(violations, [], `seed ${seed}`)
        for (const event of events) occurred.add(event)
      }
    })
  }
}

t.test('every kind of event has occurred', async (t) => {
  const kinds = [
    'aborted',
    'awaited',
    'closed',
    'crashed',
    'evicted',
    'grown',
    'grown while stopped',
    'matched',
    'overtaken',
    'promoted',
    'promoted while behind',
    'recreated',
    'recreated while stopped',
    'subscribed',
  ]
  t.same([...occurred].sort(), kinds)
})

const bugs = [
  { name: 'aborted records are delivered', own: { isolation: 'read_uncommitted' }, caughtBy: /^aborted/ },
  { name: 'an overtaken group continues at the end', own: { offsetReset: 'latest' }, caughtBy: /^missed/ },
  {
    name: 'every partition without an offset starts at its end',
    own: { from: 'end' },
    plant: method(FirstStart.prototype, 'positionOf', () => () => 'end'),
    caughtBy: /^missed/,
  },
  {
    name: 'a first start reads from the beginning',
    own: { from: 'end' },
    plant: method(FirstStart.prototype, 'positionOf', () => () => 'beginning'),
    caughtBy: /^replayed/,
  },
  {
    name: 'a topic that joins the subscription is read from its beginning',
    own: { from: 'end' },
    plant: method(
      FirstStart.prototype,
      'positionOf',
      (original) =>
        function (reader: PartitionReader) {
          return reader.topic === 'jobs' ? original.call(this, reader) : 'beginning'
        },
    ),
    caughtBy: /^replayed: jobs-/,
  },
] as const

for (const bug of bugs) {
  t.test(`the model catches a planted bug: ${bug.name}`, async (t) => {
    if ('plant' in bug) t.teardown(bug.plant())
    let isCaught = false
    for (let seed = 1; seed <= 6 && !isCaught; seed++)
      isCaught = (await runLife(looping(bug.own), 'classic', seed)).violations.some((one) =>
        bug.caughtBy.test(one),
      )
    t.ok(isCaught)
  })
}
