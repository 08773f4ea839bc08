/** Access rules: there are none, and the answers are those of Kafka without an authorizer. */
import { errorCode } from '../../base/error-codes.ts'
import { CreateAcls } from '../../protocol/apis/create-acls.ts'
import { DeleteAcls } from '../../protocol/apis/delete-acls.ts'
import { DescribeAcls } from '../../protocol/apis/describe-acls.ts'
import { unrestricted } from '../access.ts'
import { handler } from '../handler.ts'

const disabled = {
  errorCode: errorCode('SECURITY_DISABLED'),
  errorMessage: 'No Authorizer is configured on the broker',
}

export const describeAclsHandler = handler(DescribeAcls, unrestricted, () => ({ ...disabled, resources: [] }))

export const createAclsHandler = handler(CreateAcls, unrestricted, ({ creations }) => ({
  results: creations.map(() => disabled),
}))

export const deleteAclsHandler = handler(DeleteAcls, unrestricted, ({ filters }) => ({
  filterResults: filters.map(() => ({ ...disabled, matchingAcls: [] })),
}))
