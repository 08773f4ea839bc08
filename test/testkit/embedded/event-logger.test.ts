// @slow
import { pino } from 'pino'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { startCluster } from '../../../src/testkit/embedded/embedded.ts'
import { logBrokerEvent } from '../../../src/testkit/embedded/event-logger.ts'
import { simulate } from '../../../src/testkit/simulate/testing.ts'
import { whole } from '../../support/whole.ts'
import { clusterFor } from './fixture.ts'

function recordingLogger() {
  const lines: Record<string, unknown>[] = []
  const logger = pino({}, { write: (line: string) => void lines.push(JSON.parse(line)) })
  return { logger, linesOf: (name: string) => lines.filter(({ event }) => event === name) }
}

t.test('startCluster logs to a pino logger, and still calls onEvent', async (t) => {
  const { logger, linesOf } = recordingLogger()
  const events: string[] = []
  await clusterFor(t, {
    topics: ['orders'],
    logger: logger.child({ part: 'kafka' }),
    onEvent: ({ event }) => void events.push(event),
  })
  t.match(linesOf('topic.created'), whole([{ level: 30, part: 'kafka', node: 1, msg: /orders/ }]))
  t.ok(events.includes('topic.created'))
})

t.test('simulate logs each event once, and no warning about its own HTTP settings', async (t) => {
  const { logger, linesOf } = recordingLogger()
  await simulate({ nodes: 1, faults: [], summary: false, topics: ['orders'], logger }, async () => {})
  t.match(linesOf('topic.created'), whole([{ node: 1, msg: /orders/ }]))
  t.strictSame(linesOf('http.insecure'), [])
})

t.test('a logger that throws stops no broker, and one without a level is refused', async (t) => {
  const fail = () => {
    throw new Error('the stream is closed')
  }
  const cluster = await clusterFor(t, {
    topics: ['orders'],
    logger: { debug: fail, info: fail, warn: fail, error: fail },
  })
  t.strictSame(await cluster.records('orders'), [])
  const refusal = { name: 'TypeError', message: /logger must be an object with the functions/ }
  for (const logger of [true, null, { info: fail }] as never[]) {
    await t.rejects(startCluster({ logger }), refusal)
    await t.rejects(async () => await simulate({ logger }, async () => {}), refusal)
  }
})

t.test('an asynchronous logger that fails causes no unhandled rejection', async (t) => {
  const fail = (): unknown => Promise.reject(new Error('the stream is closed'))
  const logger = { debug: fail, info: fail, warn: fail, error: fail }
  const cluster = await clusterFor(t, { topics: ['orders'], logger })
  t.strictSame(await cluster.records('orders'), [])
  const client = new Client({ bootstrap: cluster.bootstrap, logger })
  await client.producer().send({ topic: 'orders', value: 'a' })
  await client.close()
  t.equal((await cluster.records('orders')).length, 1)
})

t.test("pino's standard serializers leave the fields of the request log intact", async (t) => {
  const lines: unknown[] = []
  const logger = pino(
    { serializers: pino.stdSerializers },
    { write: (line) => void lines.push(JSON.parse(line)) },
  )
  const fields = { req: { url: '/', remoteAddress: '127.0.0.1' }, res: { statusCode: 200 } }
  await logBrokerEvent(
    logger,
    { level: 'info', event: 'http.request', message: 'request completed', ...fields },
    1,
  )
  t.match(lines, whole([fields]))
})
