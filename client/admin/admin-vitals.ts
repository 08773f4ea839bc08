/** The latencies of the brokers. Brokers of lograft support this, others do not. */
import { type BrokerVitals, DescribeVitals } from '../../src/protocol/apis/describe-vitals.ts'
import { expectNoError } from '../base/errors.ts'
import type { Cluster } from '../connection/cluster.ts'

export function describeVitals(cluster: Cluster): Promise<BrokerVitals[]> {
  const what = "the brokers' vitals"
  return cluster.retry(what, async () => {
    const { errorCode, errorMessage, brokers } = await cluster.request('any', DescribeVitals, {})
    expectNoError(errorCode, what, errorMessage)
    return brokers
  })
}
