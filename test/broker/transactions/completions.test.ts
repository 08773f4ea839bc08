/** A coordinator stops retrying a marker as soon as the transaction is no longer its to complete. */
import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { Completions, type Prepared } from '../../../src/broker/transactions/completions.ts'
import { cluster } from '../../../src/machines/cluster/cluster.ts'
import { peerCalls } from '../../../src/protocol/peer/call-kinds.ts'
import { TransactionalClient, TransactionsHarness } from '../../machines/transactions/harness.ts'
import { ManualClock } from '../../server/world.ts'
import { linkedCalls } from '../cluster/linked-calls.ts'

/** The first attempt to write the marker fails, and all others succeed. */
function start() {
  const clock = new ManualClock()
  const calls = linkedCalls()(1)
  const seen = { attempts: 0, completed: 0 }
  calls.serve(peerCalls.writeMarkers, () => ({
    errorCodes: [errorCode(++seen.attempts === 1 ? 'NOT_LEADER_OR_FOLLOWER' : 'NONE')],
  }))
  const completions = new Completions({
    ...{ nodeId: 1, clock, calls, image: cluster.empty() },
    commands: { catchUp: async () => {} },
    onEvent: () => {},
  })
  const harness = new TransactionsHarness()
  const client = new TransactionalClient(harness, 0)
  client.init()
  client.add(0)
  client.end(true)
  const replica = { epoch: 3 }
  const prepared = {
    transactionalId: 'tx',
    transaction: harness.transaction(),
    executor: { isReady: true, execute: async () => seen.completed++ },
    partition: { replica },
  } as unknown as Prepared
  return { clock, completions, prepared, replica, seen }
}

t.test('a coordinator that is deposed during its backoff does not retry', async (t) => {
  const { clock, completions, prepared, replica, seen } = start()
  const ended = completions.complete(prepared)
  await clock.advance(1)
  replica.epoch++
  await clock.advance(1000)
  await ended
  t.same(seen, { attempts: 1, completed: 0 })
})

t.test('a coordinator that reloads its state within one epoch completes a transaction once', async (t) => {
  const { clock, completions, prepared, seen } = start()
  const first = completions.complete(prepared)
  await clock.advance(1)
  await completions.complete(prepared)
  await clock.advance(1000)
  await first
  t.same(seen, { attempts: 2, completed: 1 })
})
