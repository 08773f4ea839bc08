/** The authorizer of a broker: decides by the ACLs in its image of the cluster, and keeps the audit trail. */

import type { BrokerEvent } from '../../base/event.ts'
import { isBrokerPrincipal, type RequestOrigin } from '../../base/request-origin.ts'
import type { Settings } from '../../config/settings.ts'
import type { World } from '../../io/world.ts'
import { checkNoAcls } from '../../machines/cluster/acls.ts'
import type { ClusterState } from '../../machines/cluster/state.ts'
import { comparableHost } from '../../machines/security/acl-index.ts'
import {
  type AccessPolicy,
  type AccessVerdict,
  authorize,
  authorizeByResourceType,
  type Requester,
  superUsersOf,
} from '../../machines/security/authorize.ts'
import type { Authorizer, DenialCount, Permissions } from '../../machines/security/authorizer.ts'
import type { AclOperation, AclResourceType, Permission } from '../../protocol/acl.ts'
import { type Denial, DenialLog } from './denial-log.ts'

export interface AuthorizerOptions {
  readonly world: Pick<World, 'clock'>
  readonly settings: Settings
  readonly image: Pick<ClusterState, 'acls'>
  readonly onEvent: (event: BrokerEvent) => void
}

const administrative: ReadonlySet<AclOperation> = new Set(['Create', 'Delete', 'Alter', 'AlterConfigs'])

/** Whether a broker with these settings starts only in a cluster without ACLs. */
export function requiresNoAcls(settings: Settings): boolean {
  return settings.get('authorizer.class.name') === '' && !settings.get('lograft.acls.ignore')
}

export class ClusterAuthorizer implements Authorizer {
  readonly #options: AuthorizerOptions
  readonly #policy: AccessPolicy
  readonly #denialLog: DenialLog
  readonly #denials = new Map<string, DenialCount>()
  /** Caches the requester for each origin, so that the address of a connection is parsed only once. */
  readonly #requesters = new WeakMap<RequestOrigin, Requester>()
  readonly #isConfigured: boolean
  readonly #ignoresAcls: boolean
  #isLoaded = false
  #hasReportedAcls = false

  constructor(options: AuthorizerOptions) {
    const { settings, world, onEvent } = options
    this.#options = options
    this.#policy = {
      superUsers: superUsersOf(settings.get('super.users')),
      allowsWithoutAcls: settings.get('allow.everyone.if.no.acl.found'),
    }
    this.#denialLog = new DenialLog(world.clock, onEvent)
    this.#isConfigured = settings.get('authorizer.class.name') !== ''
    this.#ignoresAcls = settings.get('lograft.acls.ignore')
  }

  /**
   * Whether requests are authorized. A running broker without authorizer.class.name enforces new ACLs instead of
   * stopping, because the first ACL of a rolling restart would otherwise stop a majority of the cluster.
   */
  get isEnforcing(): boolean {
    return this.#isConfigured || (!this.#ignoresAcls && this.#options.image.acls.size > 0)
  }

  get isLoaded(): boolean {
    return this.#isLoaded
  }

  get denials(): readonly DenialCount[] {
    return [...this.#denials.values()]
  }

  /**
   * Starts applying ACLs; until then, all is denied. Call it when the image has caught up with the controller.
   * @throws Refused INVALID_CONFIG if the cluster has ACLs, and the settings do not say what to do with them
   */
  start(): void {
    if (requiresNoAcls(this.#options.settings)) checkNoAcls(this.#options.image)
    this.#isLoaded = true
    this.aclsCreated()
    if (!this.#isConfigured) return
    const { superUsers, allowsWithoutAcls } = this.#policy
    if (superUsers.size > 0 || allowsWithoutAcls || this.#options.image.acls.size > 0) return
    this.#options.onEvent({
      level: 'warn',
      event: 'acl.locked.out',
      message:
        'the authorizer is on, and there are neither ACLs nor super users: every request is denied, including CreateAcls. Set super.users and restart',
    })
  }

  /** Warns once if the cluster has ACLs and this broker is not configured for them. */
  aclsCreated(): void {
    const { image, onEvent } = this.#options
    if (this.#isConfigured || this.#hasReportedAcls || image.acls.size === 0) return
    this.#hasReportedAcls = true
    if (this.#ignoresAcls) {
      const message =
        "this broker ignores the cluster's ACLs: its clients may do everything, for the whole cluster. " +
        'Replace lograft.acls.ignore by authorizer.class.name'
      onEvent({ level: 'warn', event: 'acl.not.enforced', message })
    } else {
      const message =
        'the cluster has ACLs now, so this broker enforces them, although it has no authorizer.class.name. ' +
        'Restart it with that setting and with the super.users of the other brokers: it will not start without it'
      onEvent({ level: 'warn', event: 'acl.authorizer.missing', message })
    }
  }

  close(): void {
    this.#denialLog.flush()
  }

  permissionsOf(origin: RequestOrigin, action: string): Permissions {
    return new RequestPermissions(this, origin, action)
  }

  decide(origin: RequestOrigin, permission: Permission): AccessVerdict {
    if (!this.#isLoaded) return { isAllowed: false, reason: 'no-match' }
    if (isBrokerPrincipal(origin.principal)) return { isAllowed: true, reason: 'super-user' }
    return authorize(this.#options.image.acls, this.#policy, this.#requesterOf(origin), permission)
  }

  allowsOnAny(origin: RequestOrigin, operation: AclOperation, resourceType: AclResourceType): boolean {
    if (!this.#isLoaded) return false
    if (isBrokerPrincipal(origin.principal)) return true
    const { acls } = this.#options.image
    return authorizeByResourceType(acls, this.#policy, this.#requesterOf(origin), { operation, resourceType })
  }

  reportDenial(denial: Denial): void {
    const { operation, resourceType } = denial.permission
    const key = `${resourceType} ${operation}`
    this.#denials.set(key, { operation, resourceType, count: (this.#denials.get(key)?.count ?? 0) + 1 })
    this.#denialLog.report(denial)
  }

  reportChange({ principal, address, listener }: RequestOrigin, action: string, details: object): void {
    this.#options.onEvent({
      level: 'info',
      event: 'audit.change',
      message: `${principal} from ${address} made an administrative change with ${action}`,
      principal,
      address,
      listener,
      action,
      ...details,
    })
  }

  #requesterOf(origin: RequestOrigin): Requester {
    const known = this.#requesters.get(origin)
    if (known !== undefined) return known
    const requester = { principal: origin.principal, address: comparableHost(origin.address) }
    this.#requesters.set(origin, requester)
    return requester
  }
}

class RequestPermissions implements Permissions {
  isAdministrative = false
  readonly #authorizer: ClusterAuthorizer
  readonly #origin: RequestOrigin
  readonly #action: string

  constructor(authorizer: ClusterAuthorizer, origin: RequestOrigin, action: string) {
    this.#authorizer = authorizer
    this.#origin = origin
    this.#action = action
  }

  check(permission: Permission): boolean {
    const verdict = this.#authorizer.decide(this.#origin, permission)
    if (verdict.isAllowed) this.isAdministrative ||= administrative.has(permission.operation)
    else this.#authorizer.reportDenial({ origin: this.#origin, action: this.#action, permission, verdict })
    return verdict.isAllowed
  }

  has(permission: Permission): boolean {
    return this.#authorizer.decide(this.#origin, permission).isAllowed
  }

  hasOnAny(operation: AclOperation, resourceType: AclResourceType): boolean {
    return this.#authorizer.allowsOnAny(this.#origin, operation, resourceType)
  }

  reportChange(details: object): void {
    this.#authorizer.reportChange(this.#origin, this.#action, details)
  }
}
