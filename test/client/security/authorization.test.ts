import t, { type Test } from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { Produce } from '../../../src/protocol/apis/produce.ts'
import { createClient } from '../create-client.ts'
import { failure } from '../failure.ts'
import { ScriptedBroker } from '../scripted-broker.ts'
import { everyCall } from './every-call.ts'

const denied = { code: 'TOPIC_AUTHORIZATION_FAILED', retriable: false }

/** A broker whose Metadata denies the topics in `hidden`, and the creation of any topic. */
async function listen(t: Test) {
  const broker = await ScriptedBroker.listen(t, { open: 1, secret: 1 })
  const hidden = new Set<unknown>()
  broker.on(Metadata, (request) => {
    const response = broker.metadata(request)
    const topics = (response.topics ?? []).map((topic) =>
      hidden.has(topic.name) || (topic.errorCode !== 0 && request.allowAutoTopicCreation)
        ? { name: topic.name, errorCode: errorCode('TOPIC_AUTHORIZATION_FAILED'), partitions: [] }
        : topic,
    )
    return { ...response, topics }
  })
  return { broker, hidden, client: createClient(t, broker.bootstrap) }
}

t.test('a topic that may not be described fails every call, and other topics work', async (t) => {
  const { hidden, client } = await listen(t)
  hidden.add('secret')
  for (const [name, call] of Object.entries(everyCall)) {
    // The scripted broker coordinates no transactions.
    if (name !== 'transaction') t.match(await failure(call(client, 'secret')), denied, name)
  }
  t.match(await client.producer().send({ topic: 'open', value: 'v' }), { offset: 0 })
})

t.test('a topic that may not be created is not waited for', async (t) => {
  const { client } = await listen(t)
  t.match(await failure(client.producer({ createTopics: true }).send({ topic: 'new', value: 'v' })), denied)
})

t.test('a running producer that loses access to one topic continues with the others', async (t) => {
  const { broker, hidden, client } = await listen(t)
  const producer = client.producer({ deliveryTimeoutMs: 30_000 })
  const send = (topic: string) => producer.send({ topic, value: 'v' })
  await Promise.all([send('open'), send('secret')])
  broker.on(Produce, (request) => broker.refuse(request, 'TOPIC_AUTHORIZATION_FAILED'))
  t.match(await failure(send('secret')), denied, 'denied by Produce')
  broker.on(Produce, (request) => broker.produce(request))
  hidden.add('secret')
  broker.addTopic('third', 1)
  await send('third')
  const [error, sent] = await Promise.all([failure(send('secret')), send('open')])
  t.match(error, denied, 'denied by Metadata')
  t.match(sent, { offset: 1 })
  hidden.clear()
  t.match(await send('secret'), { offset: 1 }, 'allowed again')
})
