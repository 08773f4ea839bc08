/**
 * The ACLs of subjects are those of their topics, so that kafka-acls manages them and a producer or consumer needs
 * no others (docs/internals/client-and-tools.md#the-schema-registry).
 */

import { type AclOperation, onCluster, onTopic, type Permission } from '../../protocol/acl.ts'
import type { SubjectAccess } from '../../registry/schema-request.ts'
import type { RegistryState } from '../../registry/state.ts'
import type { StoredSchema } from '../../registry/stored-schema.ts'
import { parseSubject, splitSubject } from '../../registry/subject-names.ts'
import type { HttpCaller } from '../access/caller.ts'
import { type PathParams, permissionText } from '../access/route-access.ts'

/**
 * A subject has the same ACLs in every context. One that is not named after a topic is treated as a topic of its own
 * name. A context itself belongs to the cluster.
 */
function onSubject(operation: AclOperation, subject: string): Permission {
  const { name } = parseSubject(subject)
  return name === '' ? onCluster(operation) : onTopic(operation, name.replace(/(?<=.)-(key|value)$/s, ''))
}

/** Reading a schema needs Read or Write, because producers need their schemas just as consumers do. */
const toRead = (subject: string): Permission => ({
  ...onSubject('Read', subject),
  or: onSubject('Write', subject),
})

/** What a route needs on its subject; on the cluster when it has none. */
export type SubjectPermission = (params: PathParams) => Permission

export const needsSchemaRead: SubjectPermission = ({ subject = '' }) => toRead(subject)

export const needsSubject =
  (operation: AclOperation): SubjectPermission =>
  ({ subject = '' }) =>
    onSubject(operation, subject)

export const mayDescribeSubject = (caller: HttpCaller, subject: string): boolean =>
  caller.may(onSubject('Describe', subject))

export const mayReadSubject = (caller: HttpCaller, subject: string): boolean => caller.may(toRead(subject))

/**
 * An id or a GUID may be read through any subject that has it: returns the first such version. The error is the same
 * for one that does not exist, except for a caller who may describe the cluster.
 * @throws HttpProblem 403
 */
export function readableHolder(
  caller: HttpCaller,
  holders: readonly StoredSchema[],
  name: string,
): StoredSchema | undefined {
  const readable = holders.find(({ subject }) => mayReadSubject(caller, subject))
  if (readable !== undefined) return readable
  const [first] = holders
  const needed = `Read or Write on the topic of a subject that has the schema ${name}`
  caller.require(first === undefined ? onCluster('Describe') : onSubject('Read', first.subject), needed)
  return undefined
}

/**
 * Requires AlterConfigs to create a subject whose name is read-only in the default context. Lookups there also search
 * other contexts, so the new subject would get around the read-only mode.
 * @throws HttpProblem 403
 */
export function requireForNamesake(caller: HttpCaller, state: RegistryState, subject: string): void {
  const { name } = splitSubject(subject)
  const isReadOnly = state.modes.get(name)?.startsWith('READONLY') === true
  if (name === '' || name === subject || !isReadOnly || state.versions(subject).length > 0) return
  const permission = onSubject('AlterConfigs', name)
  caller.require(
    permission,
    `${permissionText(permission)}, because '${name}' is read-only in the default context`,
  )
}

export function subjectAccessOf(caller: HttpCaller): SubjectAccess {
  const needed = 'Read or Write on the topics of all subjects that the schema refers to, directly or not'
  return {
    mayDescribe: (subject) => mayDescribeSubject(caller, subject),
    mayRead: (subject) => mayReadSubject(caller, subject),
    // References need a permission too, because the content of a referenced schema appears in error messages.
    requireReferenced: (subjects) => {
      for (const subject of subjects) caller.require(toRead(subject), needed)
    },
  }
}

/**
 * Decoding needs a permission for the schema: anyone who may write a record can put any id into it, and the decoded
 * form reveals the schema.
 */
export function mayDecodeWith(
  caller: HttpCaller,
  state: RegistryState,
  holders: readonly StoredSchema[],
): boolean {
  const mayRead = (subject: string): boolean => mayReadSubject(caller, subject)
  return holders.some(
    ({ subject, targets }) => mayRead(subject) && state.referencedSubjects(targets).every(mayRead),
  )
}
