/** What a route needs from its caller. Every route declares it in `config.access`, or the application does not load. */
import { type AclOperation, onCluster, onGroup, onTopic, type Permission } from '../../protocol/acl.ts'

/** The parameters of a route's path. */
export type PathParams = Readonly<Record<string, string | undefined>>

export type RouteAccess =
  /** Served even while HTTP access is not configured. */
  | 'probe'
  /** Needs no credentials, and says nothing about the cluster. */
  | 'public'
  /** Needs credentials and no ACL, and says nothing about the cluster. */
  | 'authenticated'
  /** The resources are not in the path: Kafka's handlers or the route itself authorize each one, or leave it out. */
  | 'per resource'
  /** Checked before the body is read. The handlers that the route calls check again. */
  | ((params: PathParams) => Permission)
  /** Checked likewise, and closed to callers whom only HTTP admits (administrators.ts). */
  | { readonly administrator: Permission }

declare module 'fastify' {
  interface FastifyContextConfig {
    access?: RouteAccess
  }
}

export const needsTopic =
  (operation: AclOperation): RouteAccess =>
  ({ topic = '' }) =>
    onTopic(operation, topic)

export const needsGroup =
  (operation: AclOperation): RouteAccess =>
  ({ group = '' }) =>
    onGroup(operation, group)

/**
 * Requires a permission on the queue's topic. The handlers check the permissions on its group and dead-letter topic.
 */
export const needsQueue =
  (operation: AclOperation): RouteAccess =>
  ({ queue = '' }) =>
    onTopic(operation, queue)

export const needsCluster =
  (operation: AclOperation): RouteAccess =>
  () =>
    onCluster(operation)

export const needsAdministrator = (operation: AclOperation): RouteAccess => ({
  administrator: onCluster(operation),
})

export function permissionText({ operation, resourceType, resourceName, or }: Permission): string {
  const resource =
    resourceType === 'Cluster' ? 'the cluster' : `${resourceType.toLowerCase()} '${resourceName}'`
  return `${operation} on ${resource}${or === undefined ? '' : `, or ${permissionText(or)}`}`
}
