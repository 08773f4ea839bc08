/** The faults that a test can inject, and the checks of their options. */
import { type ErrorName, errorTable } from '../../../base/error-codes.ts'
import { apiHandlers } from '../../../handlers/table.ts'
import { type Checks, checkArguments, is, required } from '../check-options.ts'
import { type Duration, millisecondsOf } from '../duration.ts'
import { type KitContext, storeOf } from '../kit-context.ts'
import type { StoreMatch } from '../kit-store.ts'
import { type Fault, FaultState, faultHandle } from './fault.ts'
import { isolateFromBrokers, isolateFromClients, limitSpace } from './machine-faults.ts'
import type { RequestEffect, RequestMatch } from './request-faults.ts'
import { type FaultApi, hasRowsOf, rowLists } from './request-rows.ts'

export interface FailOptions extends RequestMatch {
  readonly api: FaultApi
  /** A name of Kafka's table of error codes. */
  readonly error: Exclude<ErrorName, 'NONE'>
}

export interface DelayOptions extends RequestMatch {
  /** Infinity holds them until the fault is undone. */
  readonly ms: Duration
}

export interface IsolateOptions {
  /** Its node id. */
  readonly broker: number
  /** Whom it cannot reach; 'all' by default. */
  readonly from?: 'all' | 'brokers' | 'clients' | undefined
}

export interface FillDiskOptions {
  /** Its node id. All brokers by default. */
  readonly broker?: number | undefined
  /**
   * The free space that remains. By default, records are rejected while groups and administration keep working. With 0,
   * only metadata changes, such as the deletion of a topic, can be written.
   */
  readonly freeBytes?: number | undefined
}

export interface FailStoreOptions extends StoreMatch {
  /**
   * 'unavailable', the default, is an outage, and 'refused' are wrong credentials. 'missing' and 'damaged' apply to
   * downloads, as if the object were lost or corrupt.
   */
  readonly error?: 'unavailable' | 'refused' | 'missing' | 'damaged' | undefined
}

export interface DelayStoreOptions extends StoreMatch {
  /** Infinity holds them until the fault is undone. */
  readonly ms: Duration
}

export interface RebalanceOptions {
  readonly group: string
  /** Removes all members as if their sessions had expired, so that their commits fail until they have joined again. */
  readonly evict?: boolean | undefined
}

/**
 * Each method returns a `Fault`, which outlasts the restart of a broker. The first five select requests by a
 * `RequestMatch`, and count them in `fired`; of several faults of one kind, the oldest that matches applies. They also
 * affect requests through HTTP, except those of the schema registry.
 */
export interface Faults {
  /**
   * Responds with the option `error`, a name of Kafka's error codes, instead of carrying out the request. Other topics
   * and partitions in it are served. With acks=0 the connection is closed.
   */
  failRequests(options: FailOptions): Fault
  /** Carries out the request and, if it succeeded, closes the connection instead of responding. */
  dropResponses(options?: RequestMatch): Fault
  /** Closes the connection instead of carrying out the request. */
  disconnect(options?: RequestMatch): Fault
  /**
   * Waits for the option `ms` before the request is carried out; Infinity holds it until `undo`. Later requests of the
   * connection wait for it.
   */
  delayRequests(options: DelayOptions): Fault
  /** Carries out the request, and waits before responding. */
  delayResponses(options: DelayOptions): Fault
  /**
   * Blocks the packets between a running broker and the others, and resets the connections of its clients. Its HTTP
   * port stays open. `fired` counts packets and connections.
   */
  isolateBroker(options: IsolateOptions): Fault
  /** Produce requests fail with KAFKA_STORAGE_ERROR. `fired` counts rejected requests and writes. */
  fillDisk(options?: FillDiskOptions): Fault
  /** Fails the brokers' calls to the store of `tieredStorage`, and counts them in `fired`. */
  failStore(options?: FailStoreOptions): Fault
  /** Waits for the option `ms` before a call to the store of `tieredStorage` is carried out. */
  delayStore(options: DelayStoreOptions): Fault
  /**
   * Starts one rebalance, as soon as the group is stable. Members learn of it from their next heartbeat. Without
   * `evict`, a consumer group (KIP-848) or share group only gets a new epoch.
   */
  forceRebalance(options: RebalanceOptions): Fault
  /** Undoes all faults. */
  clear(): void
}

const errorNames = Object.keys(errorTable).filter((name) => name !== 'NONE')

export function faultsOf(context: KitContext): Faults {
  const { view, waits, requestFaults, rebalances } = context
  const injected = new Set<FaultState>()
  const nodeId = is.integer(1, view.nodes.length)
  const matchChecks: Checks<RequestMatch> = {
    api: is.oneOf(Object.keys(rowLists)),
    topic: is.text,
    partition: is.integer(0),
    group: is.text,
    clientId: is.text,
    broker: nodeId,
    times: is.integer(1, Infinity),
  }

  const storeChecks: Checks<StoreMatch> = {
    operation: is.oneOf(['put', 'get', 'list', 'remove']),
    broker: nodeId,
    times: is.integer(1, Infinity),
  }

  function begin<Options>(
    method: string,
    options: Options,
    checks: Checks<Options>,
    times?: number,
  ): FaultState {
    checkArguments(method, options, checks)
    waits.checkOpen(method)
    return new FaultState(method, times)
  }

  function inject(state: FaultState, count?: () => number): Fault {
    injected.add(state)
    state.onUndo(() => injected.delete(state))
    return faultHandle(state, waits, count)
  }

  function onRequests<Options extends RequestMatch>(
    method: string,
    options: Options,
    checks: Checks<Options>,
    effectOf: () => RequestEffect,
  ): Fault {
    const state = begin(method, options, checks, options?.times)
    checkSelectable(method, options)
    requestFaults.add({ ...options }, effectOf(), state)
    return inject(state)
  }

  const delay = (type: 'delayRequest' | 'delayResponse') => (options: DelayOptions) =>
    onRequests(`faults.${type}s`, options, { ...matchChecks, ms: required(is.scalar) }, () => ({
      type,
      ms: options.ms === Infinity ? Infinity : millisecondsOf(options.ms, `faults.${type}s: ms`),
    }))

  const nodesOf = (broker: number | undefined) =>
    view.nodes.filter((node) => (broker ?? node.nodeId) === node.nodeId)

  return {
    failRequests(options) {
      const checks = { ...matchChecks, api: required(matchChecks.api), error: required(is.oneOf(errorNames)) }
      return onRequests('faults.failRequests', options, checks, () => ({
        type: 'fail',
        error: options.error,
      }))
    },
    dropResponses: (options = {}) =>
      onRequests('faults.dropResponses', options, matchChecks, () => ({ type: 'dropResponse' })),
    disconnect: (options = {}) =>
      onRequests('faults.disconnect', options, matchChecks, () => ({ type: 'disconnect' })),
    delayRequests: delay('delayRequest'),
    delayResponses: delay('delayResponse'),

    isolateBroker(options) {
      const state = begin('faults.isolateBroker', options, {
        broker: required(nodeId),
        from: is.oneOf(['all', 'brokers', 'clients']),
      })
      if (options.from === 'brokers' && view.nodes.length === 1)
        throw new RangeError('faults.isolateBroker: the cluster has no other brokers; start it with nodes: 3')
      let packets = () => 0
      for (const node of nodesOf(options.broker)) {
        if (options.from !== 'brokers') isolateFromClients(node, state)
        if (options.from !== 'clients') packets = isolateFromBrokers(context, node, state)
      }
      return inject(state, () => state.fired + packets())
    },

    fillDisk(options = {}) {
      const state = begin('faults.fillDisk', options, { broker: nodeId, freeBytes: is.integer(0) })
      for (const node of nodesOf(options.broker)) limitSpace(context, node, options.freeBytes, state)
      return inject(state)
    },

    failStore(options = {}) {
      const method = 'faults.failStore'
      const checks = { ...storeChecks, error: is.oneOf(['unavailable', 'refused', 'missing', 'damaged']) }
      const state = begin(method, options, checks, options?.times)
      const { error: failure = 'unavailable' } = options
      const isOfObject = failure === 'missing' || failure === 'damaged'
      if (isOfObject && (options.operation ?? 'get') !== 'get')
        throw new TypeError(`${method}: the error '${failure}' applies to the operation 'get' only`)
      const match = { ...options, ...(isOfObject && { operation: 'get' as const }) }
      storeOf(context, method).addFault(match, { type: 'fail', failure }, state)
      return inject(state)
    },

    delayStore(options) {
      const method = 'faults.delayStore'
      const state = begin(method, options, { ...storeChecks, ms: required(is.scalar) }, options?.times)
      const ms = options.ms === Infinity ? Infinity : millisecondsOf(options.ms, `${method}: ms`)
      storeOf(context, method).addFault({ ...options }, { type: 'delay', ms }, state)
      return inject(state)
    },

    forceRebalance(options) {
      const state = begin('faults.forceRebalance', options, { group: required(is.text), evict: is.flag }, 1)
      rebalances.add(options.group, options.evict === true, state)
      return inject(state)
    },

    clear() {
      for (const state of injected) state.undo()
    },
  }
}

/** Rejects a fault that could never fire. */
function checkSelectable(method: string, match: RequestMatch): void {
  const { api } = match
  if (api === undefined) return
  const shape = apiHandlers.find((handler) => handler.api.name === api)?.api.requestShape ?? {}
  for (const field of ['topic', 'partition', 'group'] as const) {
    const isNamed = hasRowsOf(rowLists[api], field) || (field === 'group' && 'groupId' in shape)
    if (match[field] !== undefined && !isNamed)
      throw new TypeError(`${method}: ${api} requests cannot be selected by ${field}; use clientId or broker`)
  }
}
