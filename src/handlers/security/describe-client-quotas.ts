/** DescribeClientQuotas: no client has a quota. */
import { DescribeClientQuotas } from '../../protocol/apis/describe-client-quotas.ts'
import { handler } from '../handler.ts'
import { noError } from '../request-parts.ts'

export const describeClientQuotasHandler = handler(DescribeClientQuotas, () => ({ ...noError, entries: [] }))
