// @slow waits for the timeouts of refused clients
/** Tests that an operator can still free space on a full disk while clients flood the coordinators with new state. */
import t from 'tap'
import type { Client } from '../../../client/client.ts'
import { record, Scene } from './full-disk-scene.ts'

const commit = (client: Client, groupId: string, to = 1) =>
  client.admin({ timeoutMs: 3000 }).resetOffsets(groupId, { topics: ['orders'], to })

const additions: Record<string, (client: Client, id: string) => Promise<unknown>> = {
  groups: commit,
  'transactional ids': async (client, transactionalId) => {
    const producer = client.producer({ transactionalId })
    await producer.initTransactions()
    await producer.close()
  },
}

for (const [name, add] of Object.entries(additions)) {
  t.test(`new ${name} leave space for a snapshot, and for the commits of an existing group`, (t) =>
    Scene.run(
      async (scene) => {
        const { cluster } = scene
        await cluster.createTopic('ledger', 1, { 'cleanup.policy': 'snapshot' })
        await cluster.produce('ledger', Array(10).fill(record))
        await cluster.withClient(async (client) => {
          const save = (offset: number) =>
            client.snapshots.save({ topic: 'ledger', partition: 0, offset, content: Buffer.from('state') })
          await Promise.all([save(0), add(client, 'first'), commit(client, 'billing')])
          await cluster.pass(2000)
          await scene.fill(0, 1)
          let added = 0
          const flood = async (): Promise<void> => {
            for (; added < 200; added++) await add(client, `${added}`.padEnd(4000, 'x'))
          }
          await t.rejects(flood())
          t.ok(added > 0, 'a full broker accepts the first ones')
          await t.resolves(commit(client, 'billing', 2))
          await t.resolves(save(10))
        })
      },
      { brokers: 1, settings: { 'transaction.state.log.num.partitions': 1 } },
    ),
  )
}
