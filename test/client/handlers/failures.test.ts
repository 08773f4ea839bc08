/** Whatever a handler throws has one bounded description, in the log, the dead letter and `onFailure`. */
import { createHash } from 'node:crypto'
import t from 'tap'
import { describeFailure } from '../../../client/base/failure.ts'
import { type FailedDelivery, type FailureDescription, RejectRecord } from '../../../client/client.ts'
import { deadLetterErrorOf, deadLetterOf } from '../../../client/handlers/dead-letter-headers.ts'
import { whole } from '../../support/whole.ts'
import { simulated } from '../simulated.ts'

const group = { topics: ['jobs'], groupId: 'g', from: 'beginning' } as const
const refused = (host: string) => Object.assign(new Error(`connect ${host}`), { code: 'ECONNREFUSED' })
const endless = (): object => ({
  message: 'again',
  get cause() {
    return endless()
  },
})
function raise(value: unknown): never {
  throw value
}
const cyclic = new Error('outer')
cyclic.cause = new Error('inner', { cause: cyclic })
const revoked = Proxy.revocable({}, {})
revoked.revoke()

const reasons: [thrown: unknown, reason: RegExp][] = [
  [refused('a'), /^connect a$/],
  [new TypeError('fetch failed', { cause: refused('a') }), /^fetch failed: connect a \(ECONNREFUSED\)$/],
  [new AggregateError([refused('a'), refused('b')]), /^AggregateError: connect a .*: connect b/],
  [new AggregateError(Array.from({ length: 100 }, (_, n) => refused(`${n}`.repeat(5_000)))), /connect 777/],
  [new Error('\0'.repeat(1e6), { cause: refused('a') }), /ECONNREFUSED/],
  [new Error('a\n    at forged\x1b[2J'), /forged/],
  [{ code: 14, message: 'unavailable' }, /^unavailable \(14\)$/],
  [{ status: 503, request: { token: 'secret' } }, /^{ status: 503, request: \.\.\. }$/],
  [cyclic, /^outer: inner$/],
  [endless(), /^again$/],
  [new Proxy(new Error('hidden'), { get: () => raise(new Error('getter')) }), /^Object$/],
  [revoked.proxy, /^Object$/],
  [Object.create(null), /^Object$/],
  [Symbol('odd'), /^Symbol\(odd\)$/],
  [undefined, /^undefined$/],
  [null, /^null$/],
  [7n, /^7$/],
]

t.test('any value has a bounded description', async (t) => {
  for (const [thrown, expected] of reasons) {
    const { reason, stack, causes } = describeFailure(thrown)
    t.match(reason, expected)
    t.ok(reason.length <= 1_000 && stack.length <= 8_000 && causes.length <= 8)
    t.notMatch(stack, /[^\P{Cc}\n]|^ +at forged/mu)
  }
})

t.test('a huge message displaces neither the frames nor the cause', async (t) => {
  class ShippingError extends Error {}
  const computeShipping = () => new ShippingError('x\n'.repeat(1e5), { cause: refused('a') })
  t.match(
    describeFailure(computeShipping()),
    whole({
      className: 'ShippingError',
      causes: [{ className: 'Error', code: 'ECONNREFUSED' }],
      stack: /at computeShipping.*\nCaused by: Error \[ECONNREFUSED\]: connect a\n +at refused/s,
    }),
  )
})

for (const kind of ['consumer', 'shareConsumer'] as const) {
  t.test(`the log, the dead letter and onFailure of a ${kind} agree, also if the hook fails`, async (t) => {
    await simulated({ topics: ['jobs', 'dead'] }, async ({ cluster, connect, send, until }) => {
      await send(reasons.length)
      const [calls, errors]: [FailedDelivery[], string[]] = [[], []]
      const warnings: { offset?: number; failure?: FailureDescription; message: string }[] = []
      const logger = {
        debug() {},
        info() {},
        warn: (details: object, message: string) => void warnings.push({ ...details, message }),
        error: (_: object, message: string) => void errors.push(message),
      }
      const consumer = connect('worker', { logger })[kind]({
        ...group,
        retryDelayMs: 0,
        deadLetter: { topic: 'dead', deliveriesMax: 2 },
        onFailure: (failed) => (calls.push(failed) % 2 === 0 ? raise(cyclic) : Promise.reject(cyclic)),
      })
      const running = consumer.run(({ offset }) => raise(reasons[offset]?.[0]))
      await until(() => calls.length === 2 * reasons.length)
      await Promise.all([consumer.close(), running])
      t.equal(errors.length, calls.length)
      t.notMatch(warnings.map(({ message }) => message).join(), /\p{Cc}/u)
      const letters = await cluster.records('dead')
      t.equal(letters.length, reasons.length)
      for (const { value, headers } of letters) {
        const offset = Number(String(value))
        const failure = describeFailure(reasons[offset]?.[0])
        const own = calls.filter(
          ({ record, error }) => record.offset === offset && error === reasons[offset]?.[0],
        )
        t.same(
          own.map((call) => [call.action, call.failure]),
          [
            ['retry', failure],
            ['deadLetter', failure],
          ],
        )
        t.same(warnings.find((line) => line.offset === offset)?.failure, failure)
        const { className, code, stack, reason } = failure
        t.same(
          [deadLetterOf(headers)?.reason, deadLetterErrorOf(headers)],
          [reason, { className, code, stack }],
        )
      }
    })
  })
}

t.test('a stack that does not fit the dead-letter topic does not cost the record its value', async (t) => {
  const topics = ['jobs', { name: 'dead', configs: { 'max.message.bytes': '600' } }]
  await simulated({ topics }, async ({ cluster, client, send }) => {
    await send(1)
    const noise = createHash('shake256', { outputLength: 2_000 }).digest('hex')
    const error = Object.assign(new RejectRecord('no'), { stack: `\n    at ${noise}` })
    await client
      .consumer({ ...group, deadLetter: { topic: 'dead' }, stopAtEnd: true })
      .run(() => raise(error))
    const letters = await cluster.records('dead')
    t.same(
      letters.map(({ value, headers }) => [String(value), deadLetterErrorOf(headers)]),
      [['0', undefined]],
    )
  })
})

t.test('onFailure must be a function, and a loop refuses it', async (t) => {
  await simulated({}, async ({ client }) => {
    t.throws(() => client.shareConsumer({ ...group, onFailure: 1 as never }), /onFailure must be a function/)
    t.throws(() => client.consumer({ ...group, onFailure() {} }).batches(), /onFailure applies to run/)
  })
})
