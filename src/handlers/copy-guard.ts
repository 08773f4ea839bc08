/**
 * Refuses the writes of migrations that have ended, and the writes of clients to a standby. An API's access declaration
 * names the resources of a request and builds its error response, so this guard runs that declaration with a veto.
 */

import { errorCode } from '../base/error-codes.ts'
import type { Copies, MigrationRecord } from '../machines/cluster/copies.ts'
import { onCluster, type Permission } from '../protocol/acl.ts'
import type { ImportRecords } from '../protocol/apis/import-records.ts'
import { mayAppend, migrationOfVersion, standbyRefusal } from '../protocol/migrations.ts'
import type { AnyApi, RequestOf } from '../protocol/notation.ts'
import { isSnapshotsTopic, topicOfSnapshots } from '../protocol/snapshot-format.ts'
import type { Guard, GuardContext, Handled } from './access.ts'
import type { RequestContext } from './request-context.ts'

type Write = 'import' | 'produce' | 'offsets' | 'settings' | 'other'

/** The APIs with which a migration writes, and those with which a client would make a standby differ from its source. */
const writes: { readonly [api: string]: Write } = {
  ImportRecords: 'import',
  Produce: 'produce',
  ConditionalProduce: 'produce',
  OffsetCommit: 'offsets',
  AlterShareGroupOffsets: 'offsets',
  CreateTopics: 'settings',
  CreatePartitions: 'settings',
  IncrementalAlterConfigs: 'settings',
  CreateAcls: 'settings',
  DeleteAcls: 'settings',
  DeleteRecords: 'other',
  DiscardSnapshot: 'other',
  AlterSnapshots: 'other',
  AddPartitionsToTxn: 'other',
  TxnOffsetCommit: 'other',
  ShareGroupHeartbeat: 'other',
}

const unnamedImport = 'an import must name its migration: use `lograft migrate` of this release'

/** Returns the reason to refuse the part of a request that needs this permission, or null. */
type Rule = (permission: Permission) => string | null
type Handle<A extends AnyApi> = (request: RequestOf<A>, context: RequestContext) => Handled<A>

/** Replaces the permissions of a request, which the authorizer has already checked, with a rule. */
function contextUnder(rule: Rule, context: RequestContext): GuardContext {
  return {
    ...context,
    permissions: {
      check: () => true,
      has: (permission) => rule(permission) === null,
      hasOnAny: () => true,
      isAdministrative: false,
      reportChange() {},
    },
    veto(permission) {
      const errorMessage = rule(permission)
      return errorMessage === null ? null : { errorCode: errorCode('POLICY_VIOLATION'), errorMessage }
    },
  }
}

export function withCopyGuard<A extends AnyApi>(
  api: A,
  guard: Guard<A> | null,
  handle: Handle<A>,
): Handle<A> {
  const write = writes[api.name]
  if (write === undefined || guard === null) return handle
  const handleUnder = (rule: Rule, request: RequestOf<A>, context: RequestContext): Handled<A> =>
    guard(request, contextUnder(rule, context), (allowed) => handle(allowed, context))
  return (request, context) => {
    const { image, migrationFence } = context.broker
    const id = migrationOfVersion(context.software.version)
    // Revoking an ACL must never be blocked, and a migration that removes ACLs always sends its id.
    if (id === null && api.name === 'DeleteAcls') return handle(request, context)
    if (id === null) {
      // A dry run or a check is no migration, and tests its rights with an import of nothing.
      if (write === 'import' && (request as RequestOf<typeof ImportRecords>).topics.length === 0)
        return handle(request, context)
      if (write === 'import') return handleUnder(() => unnamedImport, request, context)
      const { copy, standby, agreed } = image.copies.counts
      if (copy + standby + agreed === 0) return handle(request, context)
      return handleUnder(clientRule(write, context), request, context)
    }
    if (!mayMigrate(context))
      return handleUnder(() => 'a migration needs ClusterAction on the cluster', request, context)
    return migrationFence.admit(() => {
      const { copies } = image
      const migration = copies.migrations.get(id)
      const rule =
        migration === undefined ? unreportedRule(write, copies) : migrationRule(write, copies, migration)
      return handleUnder(rule, request, context)
    })
  }
}

function topicOf({ resourceType, resourceName }: Permission): string | null {
  if (resourceType !== 'Topic') return null
  return isSnapshotsTopic(resourceName) ? topicOfSnapshots(resourceName) : resourceName
}

const mayMigrate = ({ permissions }: RequestContext): boolean =>
  permissions?.has(onCluster('ClusterAction')) !== false

function clientRule(write: Write, { broker }: RequestContext): Rule {
  return (permission) => {
    const topic = topicOf(permission)
    if (topic === null) return null
    const state = broker.image.copies.states.get(topic)
    if (write === 'produce' && (state === 'copy' || state === 'agreed'))
      broker.migrationFence.markWritten(topic)
    // A standby's configs stay open, because a reassignment sets its throttles there.
    const isConfig = write === 'settings' && permission.operation !== 'Alter'
    return state === 'standby' && !isConfig ? standbyRefusal : null
  }
}

function migrationRule(write: Write, copies: Copies, migration: MigrationRecord): Rule {
  const phase = copies.phaseOf(migration)
  return (permission) => {
    // A run begins with an empty import, before it reports to the target.
    if (permission.operation === 'ClusterAction') return null
    if (phase === 'ended') return 'this migration has ended, because its topics are live in the target'
    const appends = write === 'offsets' || (write === 'import' && permission.operation !== 'Delete')
    if (!appends && phase !== 'copying')
      return 'this migration may only add records and offsets, because clients may have moved to the target'
    const topic = topicOf(permission)
    if (topic === null) return null
    const state = copies.states.get(topic)
    // The configs of a copy may refer to other topics, which need not be copies.
    if (write === 'settings' && state === undefined) return null
    return mayAppend(phase, state)
      ? null
      : 'the topic is not a copy, and belongs to the clients of the target'
  }
}

/** The rule for a migration that has not reported to this cluster yet. */
function unreportedRule(write: Write, { states, counts }: Copies): Rule {
  const ended = 'a migration has ended here, and this request may come from it'
  return (permission) => {
    const topic = topicOf(permission)
    if (topic === null)
      return write === 'settings' && counts.agreed + counts.written + counts.promoted > 0 ? ended : null
    const state = states.get(topic)
    if (state === undefined) return permission.operation === 'Create' && counts.promoted > 0 ? ended : null
    return state === 'copy' ? null : state === 'standby' ? standbyRefusal : ended
  }
}
