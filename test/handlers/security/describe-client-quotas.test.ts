import t from 'tap'
import { DescribeClientQuotas } from '../../../src/protocol/apis/describe-client-quotas.ts'
import { startHandlers } from '../fixture.ts'

t.test('no client has a quota', async (t) => {
  const answer = await startHandlers().ask(DescribeClientQuotas, 1, { components: [], strict: false })
  t.match(answer, { errorCode: 0, errorMessage: null, entries: [] })
})
