/** DescribeUserScramCredentials: no user has credentials. @source Kafka's ScramImage.describe */

import { onCluster } from '../../base/acl.ts'
import { errorCode } from '../../base/error-codes.ts'
import { DescribeUserScramCredentials } from '../../protocol/apis/describe-user-scram-credentials.ts'
import { accessTo } from '../access.ts'
import { handler } from '../handler.ts'
import { distinct, noError } from '../request-parts.ts'

const access = accessTo(DescribeUserScramCredentials).whole(
  () => onCluster('Describe'),
  (error, { users }) => ({
    ...error,
    results: (users ?? []).map(({ name: user }) => ({ user, ...error, credentialInfos: [] })),
  }),
)

export const describeUserScramCredentialsHandler = handler(
  DescribeUserScramCredentials,
  access,
  ({ users }) => ({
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
  }),
)
