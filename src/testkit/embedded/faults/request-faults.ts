/** Carries out the faults that select requests, around the handlers of each broker. */
import type { ErrorName } from '../../../base/error-codes.ts'
import { Refused } from '../../../base/errors.ts'
import { type ApiHandler, noResponse, type RequestContext } from '../../../handlers/handler.ts'
import { Fetch, fetchSessionEpoch, isFullFetch } from '../../../protocol/apis/fetch.ts'
import { Metadata } from '../../../protocol/apis/metadata.ts'
import type { RequestOf } from '../../../protocol/notation.ts'
import type { BrokerProcess } from '../broker-process.ts'
import type { FaultState } from './fault.ts'
import { type FaultApi, rowListsOf } from './request-rows.ts'
import { errorCodesOf, RowSelection, type Struct } from './selected-rows.ts'

/** Selects requests. Each option that is given has to match, and a selection that cannot match is rejected. */
export interface RequestMatch {
  /** A name of Kafka's protocol guide, such as 'Produce'. `producer.append` sends 'ConditionalProduce'. */
  readonly api?: FaultApi | undefined
  readonly topic?: string | undefined
  readonly partition?: number | undefined
  /** The id of a consumer group. Fetch requests do not name one: select them by `clientId`. */
  readonly group?: string | undefined
  readonly clientId?: string | undefined
  /** The node id of the broker that receives the request. */
  readonly broker?: number | undefined
  /** The fault ends after this many requests. By default it lasts until it is undone. */
  readonly times?: number | undefined
}

export type RequestEffect =
  | { readonly type: 'fail'; readonly error: ErrorName }
  | { readonly type: 'delayRequest' | 'delayResponse'; readonly ms: number }
  | { readonly type: 'disconnect' | 'dropResponse' }
  /** Only counts the responses with this error. */
  | { readonly type: 'count'; readonly code: number }

interface Rule {
  readonly match: RequestMatch
  readonly effect: RequestEffect
  readonly state: FaultState
}

/** One request on its way through the rules. */
interface Exchange {
  readonly handler: ApiHandler
  readonly request: Struct
  readonly context: RequestContext
  readonly instance: BrokerProcess
}

export class RequestFaults {
  readonly #rules = new Set<Rule>()

  add(match: RequestMatch, effect: RequestEffect, state: FaultState): void {
    const rule: Rule = { match, effect, state }
    this.#rules.add(rule)
    state.onUndo(() => this.#rules.delete(rule))
  }

  intercept(handler: ApiHandler, instance: BrokerProcess): ApiHandler {
    /** By connection: resolves when its last delayed request has started, which a pipelined one must not overtake. */
    const lastDelayed = new Map<string, Promise<unknown>>()
    const handle = (request: Struct, context: RequestContext): unknown => {
      const { connection, principal } = context
      const before = lastDelayed.get(connection)
      // The schema registry's own requests are not a client's.
      if ((this.#rules.size === 0 && before === undefined) || principal.startsWith('Broker:'))
        return handler.handle(request as never, context)
      const exchange = { handler, request, context, instance }
      if (handler.api === Fetch && this.#selectsFetchedRows(context)) {
        // Refuse fetch sessions while rules are active: rules select the rows of a request, and an incremental fetch
        // omits most.
        const fetch = request as RequestOf<typeof Fetch>
        context.broker.fetchSessions.close(fetch.sessionId, principal)
        if (!isFullFetch(fetch)) return handler.handle(request as never, context)
        exchange.request = { ...request, sessionEpoch: fetchSessionEpoch.none }
      }
      const delay = this.#delay('delayRequest', exchange)
      if (delay === null && before === undefined) return this.#respond(exchange)
      // The response is wrapped, so that the next request does not wait for it.
      const started = Promise.all([before, delay]).then(() => [this.#respond(exchange)])
      const forget = () => lastDelayed.get(connection) === started && lastDelayed.delete(connection)
      lastDelayed.set(connection, started)
      started.then(forget, forget)
      return started.then(([response]) => response)
    }
    return { ...handler, handle }
  }

  #selectsFetchedRows(context: RequestContext): boolean {
    return [...this.#rules].some((rule) => {
      const { topic, partition, group } = rule.match
      const needsRows = rule.effect.type === 'fail' || topic !== undefined || partition !== undefined
      return needsRows && group === undefined && appliesTo(rule, Fetch.name, context)
    })
  }

  /** An error that a handler throws closes the connection, after the responses to earlier requests. */
  #respond(exchange: Exchange): Promise<unknown> {
    if (this.#fire('disconnect', exchange) !== null) throw closing('disconnect')
    return Promise.resolve(this.#handle(exchange, exchange.request)).then(async (response) => {
      if (response === noResponse) return response
      const codes = errorCodesOf(response as Struct, rowListsOf(exchange.handler.api.name))
      this.#fire('count', exchange, ({ effect }) => effect.type === 'count' && codes.includes(effect.code))
      await this.#delay('delayResponse', exchange)
      if (codes.length === 0 && this.#fire('dropResponse', exchange) !== null) throw closing('dropResponses')
      return response
    })
  }

  /** Fails the rows that rules select, and carries out the rest. */
  #handle(exchange: Exchange, request: Struct): unknown {
    const { handler, context } = exchange
    const fired = this.#fire('fail', { ...exchange, request }, (_, selection) => selection.canFail)
    if (fired?.rule.effect.type !== 'fail') return handler.handle(request as never, context)
    const { selection } = fired
    const { error } = fired.rule.effect
    // Without a response, Kafka can report an error only by closing the connection.
    if (request.acks === 0) throw closing('failRequests')
    // A Metadata response lists the brokers in any case.
    if (!selection.hasRest && handler.api.key !== Metadata.key) return selection.failed(error, null)
    return Promise.resolve(this.#handle(exchange, selection.rest)).then((response) =>
      response === noResponse ? response : selection.failed(error, response as Struct),
    )
  }

  #delay(type: 'delayRequest' | 'delayResponse', exchange: Exchange): Promise<void> | null {
    const rule = this.#fire(type, exchange)?.rule
    if (rule === undefined || !('ms' in rule.effect)) return null
    const { ms } = rule.effect
    const { instance } = exchange
    return new Promise((resolve) =>
      rule.state.delay(instance.clock, ms, () => instance.hasEnded || resolve()),
    )
  }

  /** Finds the oldest active rule of a type that selects the request, and counts it. */
  #fire(
    type: RequestEffect['type'],
    { handler: { api }, request, context }: Exchange,
    applies: (rule: Rule, selection: RowSelection) => boolean = () => true,
  ): { rule: Rule; selection: RowSelection } | null {
    const { broker, version } = context
    const topicNameOf = (id: string) => broker.image.topics.byId(id)?.name
    for (const rule of this.#rules) {
      const { match, effect, state } = rule
      if (effect.type !== type || !appliesTo(rule, api.name, context)) continue
      const selection = new RowSelection(request, { api, version, wanted: match, topicNameOf })
      if (!selection.isMatch || !applies(rule, selection)) continue
      state.fired++
      return { rule, selection }
    }
    return null
  }
}

function appliesTo({ match, state }: Rule, api: string, { broker, clientId }: RequestContext): boolean {
  return (
    state.isActive &&
    (match.api ?? api) === api &&
    (match.broker ?? broker.nodeId) === broker.nodeId &&
    (match.clientId ?? clientId) === clientId
  )
}

function closing(method: string): Refused {
  return new Refused('NETWORK_EXCEPTION', `faults.${method} closes this connection`)
}
