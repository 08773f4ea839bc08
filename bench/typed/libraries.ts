/** The libraries, each loaded only for its own turn. The other clients send in batches, which is their cheapest way. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Serde } from '../../client/client.ts'
import { type Order, type OrderLibrary, orderSchema, type Turn } from './turn.ts'

export const libraries: Readonly<Record<Turn['library'], (turn: Turn) => Promise<OrderLibrary>>> = {
  typed: withTypes,
  'by hand': byHand,
  kafkajs: withKafkajs,
  '@platformatic/kafka': withPlatformatic,
}

const bundleOf = <Module>({ checkout }: Turn, name: string): Promise<Module> =>
  import(pathToFileURL(join(checkout, 'build/bundle/client', name)).href)

const clientOf = (turn: Turn) => bundleOf<typeof import('../../client/client.ts')>(turn, 'client.js')

async function withTypes(turn: Turn): Promise<OrderLibrary> {
  const { bootstrap, topic, format, registry: url } = turn
  const { Client, SchemaRegistry, json } = await clientOf(turn)
  const { avro } = await bundleOf<typeof import('../../client/avro/avro.ts')>(turn, 'avro.js')
  const value: Serde<Order> = format === 'JSON' ? json() : avro(new SchemaRegistry({ url }), orderSchema)
  const client = new Client({ bootstrap }).typed({ [topic]: { value } })
  const producer = client.producer()
  return {
    send: (orders) => Promise.all(orders.map((order) => producer.send(topic, order))),
    async loop(groupId, isLast) {
      for await (const { value } of client.consumer({ topics: [topic], groupId, from: 'beginning' }))
        if (isLast(value)) break
    },
  }
}

/** The untyped client with JSON's functions or avsc. It asks no registry, and checks no header. */
async function byHand(turn: Turn): Promise<OrderLibrary> {
  const { bootstrap, topic, format } = turn
  const { Client } = await clientOf(turn)
  const { default: avsc } = await import('avsc')
  const type = avsc.Type.forSchema(JSON.parse(JSON.stringify(orderSchema)))
  const encode = (order: Order) => (format === 'JSON' ? JSON.stringify(order) : type.toBuffer(order))
  const decode = (bytes: Buffer): Order => (format === 'JSON' ? parse(bytes) : type.decode(bytes, 5).value)
  const client = new Client({ bootstrap })
  const producer = client.producer()
  return {
    send: (orders) => Promise.all(orders.map((order) => producer.send({ topic, value: encode(order) }))),
    async loop(groupId, isLast) {
      for await (const { value } of client.consumer({ topics: [topic], groupId, from: 'beginning' }))
        if (isLast(decode(value as Buffer))) break
    },
  }
}

const parse = (bytes: Buffer) => JSON.parse(bytes.toString()) as Order

interface PeerCodec {
  encode(orders: readonly Order[]): Buffer[] | Promise<Buffer[]>
  decode(bytes: Buffer): Order | Promise<Order>
}

async function peerCodec({ format, registry: host, topic }: Turn): Promise<PeerCodec> {
  if (format === 'JSON')
    return { encode: (orders) => orders.map((order) => Buffer.from(JSON.stringify(order))), decode: parse }
  const { SchemaRegistry, SchemaType } = await import('@kafkajs/confluent-schema-registry')
  const registry = new SchemaRegistry({ host })
  const schema = { type: SchemaType.AVRO, schema: JSON.stringify(orderSchema) } as const
  const { id } = await registry.register(schema, { subject: `${topic}-value` })
  return {
    encode: (orders) => Promise.all(orders.map((order) => registry.encode(id, order))),
    decode: (bytes) => registry.decode(bytes),
  }
}

async function withKafkajs(turn: Turn): Promise<OrderLibrary> {
  const { bootstrap, topic } = turn
  const { Kafka, logLevel, Partitioners } = (await import('kafkajs')).default
  const { encode, decode } = await peerCodec(turn)
  const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  return {
    send: async (orders) =>
      producer.send({ topic, messages: (await encode(orders)).map((value) => ({ value })) }),
    async loop(groupId, isLast) {
      const consumer = kafka.consumer({ groupId })
      await consumer.connect()
      await consumer.subscribe({ topics: [topic], fromBeginning: true })
      await new Promise<void>((resolve, reject) => {
        consumer
          .run({
            eachBatch: async ({ batch }) => {
              for (const { value } of batch.messages) {
                const order = decode(value as Buffer)
                if (isLast(order instanceof Promise ? await order : order)) resolve()
              }
            },
          })
          .catch(reject)
      })
    },
  }
}

async function withPlatformatic(turn: Turn): Promise<OrderLibrary> {
  const { bootstrap, topic } = turn
  const { Consumer, Producer } = await import('@platformatic/kafka')
  const { encode, decode } = await peerCodec(turn)
  const options = { clientId: 'bench', bootstrapBrokers: [bootstrap] }
  const producer = new Producer({ ...options, acks: -1 })
  return {
    send: async (orders) =>
      producer.send({ messages: (await encode(orders)).map((value) => ({ topic, value })) }),
    async loop(groupId, isLast) {
      const consumer = new Consumer({ ...options, groupId })
      for await (const { value } of await consumer.consume({ topics: [topic], mode: 'earliest' })) {
        const order = decode(value)
        if (isLast(order instanceof Promise ? await order : order)) break
      }
    },
  }
}
