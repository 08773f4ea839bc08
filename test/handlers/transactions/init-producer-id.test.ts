import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { Refused } from '../../../src/base/errors.ts'
import { InitProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { startHandlers } from '../fixture.ts'

t.test('InitProducerId', async (t) => {
  const { ask } = startHandlers()
  const init = (request: { producerId?: number; producerEpoch?: number } = {}) =>
    ask(InitProducerId, 4, { transactionalId: null, transactionTimeoutMs: 1000, ...request })
  const ids = await Promise.all(Array.from({ length: 5 }, () => init()))
  t.same(
    ids.map((answer) => answer?.producerId),
    [1000, 1001, 2000, 2001, 3000],
    'each once, though they come from three blocks',
  )
  t.match(ids[0], { errorCode: 0, producerEpoch: 0 })
  t.match(await init({ producerId: 1000, producerEpoch: 3 }), {
    errorCode: 0,
    producerId: 3001,
    producerEpoch: 0,
  })
  const refused = startHandlers({ allocate: () => Promise.reject(new Refused('NOT_CONTROLLER')) })
  t.match(await refused.ask(InitProducerId, 0, { transactionalId: null, transactionTimeoutMs: 0 }), {
    errorCode: errorCode('COORDINATOR_NOT_AVAILABLE'),
    producerId: -1,
  })
})
