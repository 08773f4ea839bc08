/** DescribeUserScramCredentials: no user has credentials. @source Kafka's ScramImage.describe */
import { errorCode } from '../../base/error-codes.ts'
import { DescribeUserScramCredentials } from '../../protocol/apis/describe-user-scram-credentials.ts'
import { handler } from '../handler.ts'
import { distinct, noError } from '../request-parts.ts'

export const describeUserScramCredentialsHandler = handler(DescribeUserScramCredentials, ({ users }) => ({
  ...noError,
  results: distinct(users ?? [], ({ name }) => name).map(({ part: { name: user }, isRepeated }) => ({
    user,
    credentialInfos: [],
    ...(isRepeated
      ? {
          errorCode: errorCode('DUPLICATE_RESOURCE'),
          errorMessage: `Cannot describe SCRAM credentials for the same user twice in a single request: ${user}`,
        }
      : {
          errorCode: errorCode('RESOURCE_NOT_FOUND'),
          errorMessage: `Attempt to describe a user credential that does not exist: ${user}`,
        }),
  })),
}))
