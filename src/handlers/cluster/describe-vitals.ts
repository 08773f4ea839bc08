/** DescribeVitals: the latencies of all brokers, and which of them are slow or degraded. */
import { onCluster } from '../../protocol/acl.ts'
import { DescribeVitals } from '../../protocol/apis/describe-vitals.ts'
import { accessTo } from '../access.ts'
import { handler } from '../handler.ts'

export const describeVitalsHandler = handler(
  DescribeVitals,
  accessTo(DescribeVitals).whole(
    () => onCluster('Describe'),
    (error) => ({ ...error, brokers: [] }),
  ),
  async (_request, { broker }) => ({ brokers: await broker.vitals.gather() }),
)
