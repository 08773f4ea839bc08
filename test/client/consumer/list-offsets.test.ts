/** The look-up of offsets by timestamp while records arrive. */
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { ListOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { whole } from '../../support/whole.ts'
import { ScriptedBroker } from '../scripted-broker.ts'

t.test('a record that arrives during a look-up by timestamp is not skipped', async (t) => {
  const broker = await ScriptedBroker.listen(t, { orders: 1 })
  let end = 0
  broker.on(ListOffsets, (request) => {
    const isByTime = request.topics[0]?.partitions[0]?.timestamp === 1_000
    const offset = !isByTime ? end : end === 0 ? -1 : 0
    // The first record arrives right after the first answer.
    end = 1
    const partitions = [{ partitionIndex: 0, errorCode: 0, offset, timestamp: -1, leaderEpoch: 0 }]
    return { topics: [{ name: 'orders', partitions }] }
  })
  const client = new Client({ bootstrap: broker.bootstrap })
  t.teardown(() => client.close())
  const position = { topic: 'orders', partition: 0, at: { timestamp: 1_000 } }
  t.match(await client.admin().listOffsets([position]), whole([{ offset: 0 }]))
})
