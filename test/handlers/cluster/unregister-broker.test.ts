import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { UnregisterBroker } from '../../../src/protocol/apis/unregister-broker.ts'
import { startCluster } from '../cluster-fixture.ts'

t.test('UnregisterBroker', async (t) => {
  const cluster = startCluster({ a: '1,3' })
  const unregister = async (brokerId: number) => {
    const { errorCode, errorMessage } = await cluster.ask(UnregisterBroker, { brokerId })
    return `${errorName(errorCode)}${(errorMessage === null) === (errorCode === 0) ? '' : ' with a strange sentence'}`
  }
  t.equal(await unregister(77), 'BROKER_ID_NOT_REGISTERED')
  t.equal(await unregister(-1), 'BROKER_ID_NOT_REGISTERED')
  // Kafka removes the broker, and leaves its replicas without one.
  t.equal(await unregister(3), 'INVALID_REQUEST')
  t.equal(await unregister(4), 'NONE')
  t.notOk(cluster.image.brokers.has(4))
  t.equal(await unregister(4), 'BROKER_ID_NOT_REGISTERED')
})
