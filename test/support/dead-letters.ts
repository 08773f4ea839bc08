/** Writes dead letters, and reads what a replay has made of them. */
import type { ConsumerRecord, ProducerRecord } from '../../client/base/record.ts'
import type { Client } from '../../client/client.ts'

export const failureHeaders = (values: Readonly<Record<string, string | number>>) =>
  Object.entries(values).map(([name, value]) => ({ key: `__dlq.errors.${name}`, value: `${value}` }))

/** Content that no text decoding preserves. */
export const binaryContent = {
  key: Buffer.of(255, 0),
  value: Buffer.alloc(3000, 0xfe),
  headers: [
    { key: 'trace', value: Buffer.of(200) },
    { key: 'trace', value: null },
    { key: '', value: Buffer.of() },
  ],
}

export async function contentsOf(client: Client, topic: string) {
  const contents: Pick<ConsumerRecord, 'partition' | 'key' | 'value' | 'headers'>[] = []
  const consumer = client.consumer({ topics: [topic], from: 'beginning', stopAtEnd: true })
  for await (const { partition, key, value, headers } of consumer)
    contents.push({ partition, key, value, headers })
  return contents
}

export async function sendAborted(client: Client, record: ProducerRecord): Promise<void> {
  const abort = new Error('abort')
  await client
    .producer({ transactionalId: 'aborting' })
    .transaction(async (transaction) => {
      await transaction.send(record)
      throw abort
    })
    .catch((error: unknown) => {
      if (error !== abort) throw error
    })
}
