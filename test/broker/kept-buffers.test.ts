// @isolated collects garbage, and watches Node's buffer pool
import assert from 'node:assert/strict'
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import { AlterUserScramCredentials } from '../../src/protocol/apis/alter-user-scram-credentials.ts'
import { JoinGroup } from '../../src/protocol/apis/join-group.ts'
import { SyncGroup } from '../../src/protocol/apis/sync-group.ts'
import { Node } from '../support/node.ts'

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc')

const count = 12

const creations: Record<string, (node: Node, name: string) => Promise<void>> = {
  async topics(node, name) {
    await node.createTopic(name)
    await node.produce(name, ['value'])
  },
  async 'classic groups'(node, groupId) {
    await node.commit('first', 'first', 0)
    const protocols = [{ name: 'range', metadata: Buffer.from('topics') }]
    const timeouts = { sessionTimeoutMs: 600_000, rebalanceTimeoutMs: 600_000 }
    const join = { groupId, memberId: '', protocolType: 'other', protocols, ...timeouts }
    const { memberId, generationId } = await node.inTime(node.ask(JoinGroup, join, 3))
    const assignments = [{ memberId, assignment: Buffer.from('mine') }]
    const synced = await node.ask(SyncGroup, { groupId, memberId, generationId, assignments }, 2)
    assert.equal(synced.errorCode, 0)
  },
  async users(node, name) {
    const secrets = { salt: Buffer.alloc(16, 7), saltedPassword: Buffer.alloc(32, 9) }
    const upsertions = [{ name, mechanism: 1, iterations: 4096, ...secrets }]
    const { results } = await node.ask(AlterUserScramCredentials, { deletions: [], upsertions })
    assert.equal(results[0]?.errorCode, 0)
  },
}

/** Uses up the pool's current block, as the traffic of a busy broker does, and returns the next block. */
function nextBlock(): WeakRef<object> {
  const current = Buffer.allocUnsafe(1).buffer
  for (let bytes = 0; bytes < Buffer.poolSize; bytes += 1024) Buffer.allocUnsafe(1024)
  const next = Buffer.allocUnsafe(1).buffer
  assert.notEqual(next, current)
  return new WeakRef(next)
}

for (const [what, create] of Object.entries(creations)) {
  t.test(`${what} keep no blocks of Node's buffer pool`, async (t) => {
    const node = await Node.start(t)
    await node.createTopic('first')
    const blocks: WeakRef<object>[] = []
    for (let n = 0; n < count; n++) {
      blocks.push(nextBlock())
      await create(node, `name-${n}`)
    }
    await setImmediate()
    collectGarbage()
    const kept = blocks.filter((block) => block.deref() !== undefined).length
    // The broker's first and latest messages may still be referenced.
    t.ok(kept <= 3, `${kept} of ${count} blocks are kept`)
  })
}
