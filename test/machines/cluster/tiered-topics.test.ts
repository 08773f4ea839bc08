import t from 'tap'
import { cluster } from '../../../src/machines/cluster/cluster.ts'
import { ask, createTopic, registration } from './decisions.ts'

const configs = new Map([['remote.storage.enable', 'true']])
const withStore = (id: number) => registration(id, { hasObjectStore: true })

t.test(
  'a topic is tiered only if every broker has a store, and then none registers without one',
  async (t) => {
    const state = cluster.empty()
    for (const command of [withStore(1), registration(2), registration(3)]) ask(state, command)
    t.match(createTopic(state, 'orders', { configs }), {
      refused: 'INVALID_CONFIG',
      detail: /start brokers 2, 3 with/,
    })
    for (const id of [2, 3]) ask(state, withStore(id))
    t.notMatch(createTopic(cluster.image.decode(cluster.image.encode(state)), 'orders', { configs }), {
      refused: /./,
    })
    createTopic(state, 'orders', { configs })
    for (const id of [2, 4])
      t.match(ask(state, registration(id)), {
        refused: 'INVALID_CONFIG',
        detail: `'orders' is tiered, so broker ${id} needs`,
      })
  },
)

t.test('below feature level 4 the store is recorded at every registration', async (t) => {
  const state = cluster.empty()
  ask(state, withStore(1))
  state.finalizedLevel = 3
  t.equal(cluster.decide(state, withStore(1), { wallMs: 0, monotonicMs: 0 }, 7).changes.length, 1)
})
