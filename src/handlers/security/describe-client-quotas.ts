/** DescribeClientQuotas: no client has a quota. */

import { onCluster } from '../../base/acl.ts'
import { DescribeClientQuotas } from '../../protocol/apis/describe-client-quotas.ts'
import { accessTo } from '../access.ts'
import { handler } from '../handler.ts'
import { noError } from '../request-parts.ts'

export const describeClientQuotasHandler = handler(
  DescribeClientQuotas,
  accessTo(DescribeClientQuotas).whole(
    () => onCluster('DescribeConfigs'),
    (error) => ({ ...error, entries: null }),
  ),
  () => ({ ...noError, entries: [] }),
)
