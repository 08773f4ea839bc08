/** A consumer with `stopAtEnd` tells when an open transaction has kept it from the end. */
import t from 'tap'
import type { Consumer, ConsumerOptions } from '../../../client/client.ts'
import { simulated } from '../simulated.ts'

const loop = async (consumer: Consumer): Promise<void> => {
  for await (const _ of consumer);
}

t.test('a partial read warns, and lists what is held back', (t) =>
  simulated({ summary: false }, async ({ client, send, sleep, logged }) => {
    const read = async (options: ConsumerOptions, drain = loop) => {
      const before = logged.length
      await using consumer = client.consumer({
        topics: ['jobs'],
        from: 'beginning',
        stopAtEnd: true,
        ...options,
      })
      await drain(consumer)
      return [consumer.heldBack, logged.slice(before)]
    }
    await send(2)
    const transaction = await client.producer({ transactionalId: 'open' }).transaction()
    await transaction.send({ topic: 'jobs', value: 'pending' })
    await send(1)
    const partial = [
      [{ topic: 'jobs', partition: 0, from: 2, to: 4 }],
      ['consumer: an open transaction holds back jobs-0 from offset 2; read again when it has ended'],
    ]
    t.strictSame(await read({}), partial)
    t.strictSame(await read({ groupId: 'g' }, (consumer) => consumer.run(() => {})), partial)
    t.strictSame(await read({ groupId: 'g' }), partial, 'also without a record to fetch')
    t.strictSame(await read({ from: 4 }), [[], []])
    t.strictSame(await read({ isolation: 'read_uncommitted' }), [[], []])
    await transaction.commit()
    await sleep('1s')
    t.strictSame(await read({}), [[], []])
  }),
)
