import { type Admin, InvalidArgument, KafkaError } from '../../client/client.ts'
import { Refused } from '../base/errors.ts'
import { type Acl, aclWildcard } from '../protocol/acl.ts'
import { checkAcl } from '../protocol/check-acl.ts'

/**
 * Creates no ACL unless all are valid. CreateAcls would create the valid ones, and so could allow something without the
 * denial that was to limit it.
 * @throws KafkaError
 */
export async function addAcls(admin: Admin, acls: readonly Acl[]): Promise<void> {
  try {
    for (const acl of acls) checkAcl(acl)
  } catch (error) {
    throw error instanceof Refused ? new KafkaError(error.code, error.detail) : error
  }
  for (const acl of acls) checkAsterisk(acl)
  await admin.createAcls(acls)
}

/**
 * Rejects a misplaced asterisk. Such an ACL is valid but matches nothing that was meant, so a denial would silently
 * have no effect.
 */
function checkAsterisk({ resourceType, resourceName, patternType }: Acl): void {
  const isWildcard = resourceName === aclWildcard && patternType === 'Literal'
  if (resourceType !== 'Topic' || isWildcard || !resourceName.includes(aclWildcard)) return
  throw new InvalidArgument(
    `no topic is named '${resourceName}': use '*' for all topics, or a prefix without * and the pattern type prefixed`,
  )
}
