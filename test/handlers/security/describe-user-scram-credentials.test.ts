import t from 'tap'
import { errorName } from '../../../src/base/error-codes.ts'
import { DescribeUserScramCredentials } from '../../../src/protocol/apis/describe-user-scram-credentials.ts'
import { startHandlers } from '../fixture.ts'

t.test('no user has credentials', async (t) => {
  const { ask } = startHandlers()
  const describe = async (names: string[] | null) => {
    const users = names?.map((name) => ({ name })) ?? null
    const answer = await ask(DescribeUserScramCredentials, 0, { users })
    return answer?.results.map((row) => `${row.user}: ${errorName(row.errorCode)}`)
  }
  t.same(await describe(null), [])
  t.same(await describe(['ann', 'bob', 'bob']), ['ann: RESOURCE_NOT_FOUND', 'bob: DUPLICATE_RESOURCE'])
})
