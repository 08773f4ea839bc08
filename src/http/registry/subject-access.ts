/**
 * The ACLs of subjects are those of their topics, so that kafka-acls manages them and a producer or consumer needs
 * no others (decision 33).
 */

import { type AclOperation, onCluster, onTopic, type Permission } from '../../base/acl.ts'
import type { RegistryState, SchemaReference, StoredSchema } from '../../registry/state.ts'
import type { HttpCaller } from '../access/caller.ts'
import type { RouteAccess } from '../access/route-access.ts'

/** A subject that is not named after a topic is treated as a topic of its own name. */
const onSubject = (operation: AclOperation, subject: string): Permission =>
  onTopic(operation, subject.replace(/(?<=.)-(key|value)$/s, ''))

/** Serializers read schemas as well as deserializers do. */
const toRead = (subject: string): Permission => ({
  ...onSubject('Read', subject),
  or: onSubject('Write', subject),
})

export const needsSchemaRead: RouteAccess = ({ subject = '' }) => toRead(subject)

export const needsSubject =
  (operation: AclOperation): RouteAccess =>
  ({ subject = '' }) =>
    onSubject(operation, subject)

export const mayDescribeSubject = (caller: HttpCaller, subject: string): boolean =>
  caller.may(onSubject('Describe', subject))

export const mayReadSubject = (caller: HttpCaller, subject: string): boolean => caller.may(toRead(subject))

/**
 * An id may be read through any subject that has it. The error is the same for an id that does not exist, except for
 * a caller who may describe the cluster. @throws HttpProblem 403
 */
export function requireSchemaId(caller: HttpCaller, state: RegistryState, id: number): void {
  const holders = state.withId(id)
  if (holders.some(({ subject }) => mayReadSubject(caller, subject))) return
  const [first] = holders
  const needed = `Read or Write on the topic of a subject that has the schema ${id}`
  caller.require(first === undefined ? onCluster('Describe') : onSubject('Read', first.subject), needed)
}

/** The content of a referenced schema shows in error messages. @throws HttpProblem 403 */
export function requireReferences(
  caller: HttpCaller,
  state: RegistryState,
  references: readonly SchemaReference[],
): void {
  const needed = 'Read or Write on the topics of all subjects that the schema refers to, directly or not'
  for (const subject of state.referencedSubjects(references)) caller.require(toRead(subject), needed)
}

/** Anyone who may write a record may put any id into it, and its decoded form shows the schema. */
export function mayDecodeWith(
  caller: HttpCaller,
  state: RegistryState,
  holders: readonly StoredSchema[],
): boolean {
  const mayRead = (subject: string): boolean => mayReadSubject(caller, subject)
  return holders.some(
    ({ subject, references }) => mayRead(subject) && state.referencedSubjects(references).every(mayRead),
  )
}
