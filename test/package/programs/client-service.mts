// Sends and reads records with every codec. The test also compiles it as CommonJS. Arguments: BOOTSTRAP NAME
import { Client, json, string } from 'lograft-client'

const [bootstrap = '', name = ''] = process.argv.slice(2)
const text = 'some text '.repeat(20)

async function main(): Promise<void> {
  let threads = 0
  process.on('worker', () => threads++)
  const client = new Client({ bootstrap })
  const topic = `orders-${name}`
  await client.admin().createTopics([{ name: topic, partitions: 1 }])
  const shop = client.typed({ [topic]: { key: string, value: json<{ n: number; text: string }>() } })
  for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const) {
    const values = Array.from({ length: 500 }, (_, n) => JSON.stringify({ n, text }))
    await client
      .producer({ compression })
      .sendAll(values.map((value) => ({ topic, key: compression, value })))
  }
  const intact: Record<string, number> = {}
  const consumer = shop.consumer({ topics: [topic], groupId: name, from: 'beginning', stopAtEnd: true })
  for await (const { key, value } of consumer) {
    // @ts-expect-error The values have the declared type.
    void value.missing
    if (value.n === (intact[key] ?? 0) && value.text === text) intact[key] = value.n + 1
  }
  await client.close()
  console.log(JSON.stringify(intact), `threads: ${threads > 0}`)
}

void main()
