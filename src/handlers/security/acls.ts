/**
 * DescribeAcls, CreateAcls and DeleteAcls. When the response to a change leaves, this broker enforces it; the
 * others do as soon as the cluster's log reaches them.
 */

import { errorCode } from '../../base/error-codes.ts'
import { Refused } from '../../base/errors.ts'
import { aclsPerRequestMax } from '../../machines/cluster/acls.ts'
import { selectAcls } from '../../machines/security/acl-index.ts'
import { type AclFilter, onCluster } from '../../protocol/acl.ts'
import { type CodedAclFilter, decodeAcl, decodeAclFilter, encodeAcl } from '../../protocol/acl-codes.ts'
import { CreateAcls } from '../../protocol/apis/create-acls.ts'
import { DeleteAcls } from '../../protocol/apis/delete-acls.ts'
import { DescribeAcls } from '../../protocol/apis/describe-acls.ts'
import { checkAcl } from '../../protocol/check-acl.ts'
import type { ResponseInput } from '../../protocol/notation.ts'
import { accessTo } from '../access.ts'
import { handler } from '../handler.ts'
import { catchRefused, type ErrorFields, errorFields, noError } from '../request-parts.ts'

const disabled = {
  errorCode: errorCode('SECURITY_DISABLED'),
  errorMessage: 'No Authorizer is configured on the broker',
}

const noResources = (error: ErrorFields) => ({ ...error, resources: [] })
const noMatches = (error: ErrorFields) => ({ ...error, matchingAcls: [] })

export const describeAclsHandler = handler(
  DescribeAcls,
  accessTo(DescribeAcls).whole(() => onCluster('Describe'), noResources),
  (request, { broker, permissions }) =>
    catchRefused<ResponseInput<typeof DescribeAcls>>(async () => {
      if (permissions === null) return noResources(disabled)
      const filter = decodeAclFilter(request)
      const acls = selectAcls(broker.image.acls.candidates(filter), filter).map(encodeAcl)
      const patterns = Map.groupBy(
        acls,
        (acl) => `${acl.resourceType} ${acl.patternType} ${acl.resourceName}`,
      )
      const resources = [...patterns.values()].flatMap((acls) =>
        acls[0] === undefined ? [] : { ...acls[0], acls },
      )
      return { ...noError, resources }
    }, noResources),
)

export const createAclsHandler = handler(
  CreateAcls,
  accessTo(CreateAcls).whole(
    () => onCluster('Alter'),
    (error, { creations }) => ({ results: creations.map(() => error) }),
  ),
  async ({ creations }, { broker, permissions }) => {
    if (permissions === null) return { results: creations.map(() => disabled) }
    const results = await inOneCommand(
      creations,
      (creation) => {
        const acl = decodeAcl({ ...creation, patternType: creation.resourcePatternType })
        checkAcl(acl)
        return acl
      },
      async (acls) => {
        await broker.controller.createAcls(acls)
        return acls.map(() => noError)
      },
      (error) => error,
    )
    return { results }
  },
)

export const deleteAclsHandler = handler(
  DeleteAcls,
  accessTo(DeleteAcls).whole(
    () => onCluster('Alter'),
    (error, { filters }) => ({ filterResults: filters.map(() => noMatches(error)) }),
  ),
  async (request, { broker, permissions }) => {
    if (permissions === null) return { filterResults: request.filters.map(() => noMatches(disabled)) }
    const filterResults = await inOneCommand<CodedAclFilter, AclFilter, FilterResult>(
      request.filters,
      decodeAclFilter,
      async (filters) => {
        const { matches } = await broker.controller.deleteAcls(filters)
        return matches.map(({ acls }) => ({
          ...noError,
          matchingAcls: acls.map((acl) => ({ ...noError, ...acl })),
        }))
      },
      noMatches,
    )
    return { filterResults }
  },
)

type FilterResult = ResponseInput<typeof DeleteAcls>['filterResults'][number]

/** Executes the valid parts of a request together. The results are in the order of the parts. */
async function inOneCommand<Part, Valid, Result>(
  parts: readonly Part[],
  validate: (part: Part) => Valid,
  execute: (valid: Valid[]) => Promise<Result[]>,
  onRefused: (error: ErrorFields) => Result,
): Promise<Result[]> {
  if (parts.length > aclsPerRequestMax) {
    const error = errorFields(
      new Refused('POLICY_VIOLATION', `a request may have at most ${aclsPerRequestMax} ACLs or filters`),
    )
    return parts.map(() => onRefused(error))
  }
  const valid: Valid[] = []
  const invalid = new Map<number, Result>()
  for (const [at, part] of parts.entries()) {
    try {
      valid.push(validate(part))
    } catch (error) {
      if (!(error instanceof Refused)) throw error
      invalid.set(at, onRefused(errorFields(error)))
    }
  }
  const results = await catchRefused(
    async () => (valid.length === 0 ? [] : await execute(valid)),
    (error) => valid.map(() => onRefused(error)),
  )
  for (const [at, result] of invalid) results.splice(at, 0, result)
  return results
}
