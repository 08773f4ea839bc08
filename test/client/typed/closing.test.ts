// @slow
/** Records that still wait for their serde when the client or the producer is closed. */
import t from 'tap'
import { type Serde, string } from '../../../client/client.ts'
import { whole } from '../../support/whole.ts'
import { failure } from '../failure.ts'
import { type Stage, simulated } from '../simulated.ts'

function slowProducer({ connect, sleep }: Stage) {
  const client = connect()
  const value: Serde<string> = { ...string, serialize: (text) => sleep('10s').then(() => Buffer.from(text)) }
  return { client, producer: client.typed({ out: { value } }).producer() }
}

t.test('closing the client stores them, also those of its last handler', async (t) => {
  await simulated({ topics: ['jobs', 'out'] }, async (stage) => {
    await stage.send(1)
    const { client, producer } = slowProducer(stage)
    const sent = [producer.send('out', 'before')]
    await client.consumer({ topics: ['jobs'], from: 'beginning' }).run(async () => {
      void client.close()
      await stage.sleep('15s')
      sent.push(producer.send('out', 'meanwhile'))
    })
    t.match(await Promise.all(sent), whole([{ offset: 0 }, { offset: 1 }]))
  })
})

for (const closed of ['client', 'producer'] as const) {
  t.test(`the ${closed} waits for them only within the timeout of close`, async (t) => {
    await simulated({ topics: ['out'] }, async (stage) => {
      const both = slowProducer(stage)
      const sent = failure(both.producer.send('out', 'late'))
      const start = Date.now()
      await both[closed].close({ timeoutMs: 2_000 })
      t.equal(Math.round((Date.now() - start) / 1000), 2)
      t.equal((await sent).code, 'CLIENT_CLOSED')
    })
  })
}
