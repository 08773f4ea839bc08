import t from 'tap'
import { registerBroker } from '../../../src/machines/cluster/brokers.ts'
import { cluster } from '../../../src/machines/cluster/cluster.ts'
import type { ClusterCommand } from '../../../src/machines/cluster/commands.ts'
import { baseLevel, newestLevel } from '../../../src/machines/cluster/features.ts'
import type { RegisteredBroker } from '../../../src/machines/cluster/state.ts'

function controller() {
  const state = cluster.empty()
  const ask = (command: ClusterCommand) => {
    const { changes, replies } = cluster.decide(state, command, { wallMs: 0, monotonicMs: 0 }, 1)
    for (const change of changes) cluster.apply(state, change)
    return replies[0]
  }
  const register = (id: number, maxLevel: number) => {
    const diskId = `00000000-0000-4000-8000-00000000000${id}`
    const address = { host: 'host', port: id, rack: null, peerHost: null, peerPort: 0 }
    return ask({ type: 'registerBroker', id, diskId, ...address, maxLevel, freshClusterId: 'cluster' })
  }
  const finalize = (level: number, validateOnly = false) =>
    ask({ type: 'finalizeLevel', level, validateOnly })
  return { state, register, finalize }
}

t.test(
  'below level 3, endpoints are recorded again, because an earlier release drops them from its image',
  async (t) => {
    const changesOf = (level: number, protocol: string) => {
      const { state, register } = controller()
      register(1, baseLevel)
      state.finalizedLevel = level
      const endpoints = [{ name: 'A', protocol, host: 'host', port: 1 }]
      const known = { ...(state.brokers.get(1) as RegisteredBroker), endpoints }
      state.brokers.set(1, known)
      return registerBroker(state, { type: 'registerBroker', ...known, freshClusterId: '' }).changes.length
    }
    t.strictSame([changesOf(0, 'SSL'), changesOf(0, 'PLAINTEXT'), changesOf(3, 'SSL')], [1, 0, 0])
  },
)

t.test('a level is finalized only when every registered broker supports it', async (t) => {
  const { state, register, finalize } = controller()
  register(1, baseLevel)
  register(2, newestLevel)
  t.match(finalize(newestLevel), { refused: 'INVALID_UPDATE_VERSION', detail: /broker 1 does not support/ })
  register(1, newestLevel)
  t.match(finalize(newestLevel, true), { reply: null })
  t.equal(state.finalizedLevel, baseLevel)

  t.match(finalize(newestLevel), { reply: null })
  t.equal(cluster.image.decode(cluster.image.encode(state)).finalizedLevel, newestLevel)
  t.match(register(3, baseLevel), { refused: 'UNSUPPORTED_VERSION', detail: /upgrade that broker/ })
})

t.test(
  'older data keeps the layout of its image until it is raised, to the base level at least',
  async (t) => {
    const { state, register, finalize } = controller()
    register(1, newestLevel)
    state.finalizedLevel = 0
    t.equal(cluster.image.encode(state).readUInt16BE(0), 0)
    t.match(finalize(baseLevel - 1), { refused: 'INVALID_UPDATE_VERSION' })
    t.match(finalize(baseLevel), { reply: null })
  },
)

t.test('a new cluster starts at the level of its first broker, and a level is never lowered', async (t) => {
  const { state, register, finalize } = controller()
  register(1, newestLevel)
  t.equal(state.finalizedLevel, newestLevel)
  t.match(finalize(baseLevel), { refused: 'INVALID_UPDATE_VERSION' })
})
