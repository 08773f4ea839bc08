/** Reads the history of the cluster from a broker that samples it (docs/internals/client-and-tools.md#http). */
import { Refused } from '../../base/errors.ts'
import type { PeerCall } from '../../protocol/peer/peer-call.ts'
import { reportCalls } from '../../protocol/peer/report-calls.ts'
import type { Broker } from '../broker.ts'
import type { ClusterHistory, LagPoint, LoadPoint } from '../status.ts'

export type LoadHistoryReport = ReturnType<typeof reportCalls.loadHistory.decodeResponse>

/**
 * Whether a broker samples the cluster itself. Only the controllers do, because a sample is a call to every broker. The
 * others fall back to it while they are connected to no controller.
 */
export function keepsHistory(broker: Broker): boolean {
  const { controllers, nodeId } = broker
  return controllers.includes(nodeId) || !controllers.some((id) => broker.isAlive(id))
}

const orNull = (value: number): number | null => (Number.isNaN(value) ? null : value)

export function toLoadReport(points: readonly LoadPoint[]): LoadHistoryReport {
  return {
    points: points.map((point) => ({
      ...point,
      produceP50Ms: point.produceP50Ms ?? Number.NaN,
      produceP99Ms: point.produceP99Ms ?? Number.NaN,
      syncP99Ms: point.syncP99Ms ?? Number.NaN,
    })),
  }
}

export function fromLoadReport({ points }: LoadHistoryReport): LoadPoint[] {
  return points.map((point) => ({
    ...point,
    produceP50Ms: orNull(point.produceP50Ms),
    produceP99Ms: orNull(point.produceP99Ms),
    syncP99Ms: orNull(point.syncP99Ms),
  }))
}

export class SharedHistory implements ClusterHistory {
  readonly #broker: Broker

  constructor(broker: Broker) {
    this.#broker = broker
  }

  async load(): Promise<LoadPoint[]> {
    return fromLoadReport(await this.#ask(reportCalls.loadHistory, {}))
  }

  lagOf(groupId: string, isVisible: (topic: string) => boolean): Promise<LagPoint[]> {
    return this.#pointsOf({ groupId, isOfDueJobs: false }, isVisible)
  }

  dueJobsOf(groupId: string, isVisible: (topic: string) => boolean): Promise<LagPoint[]> {
    return this.#pointsOf({ groupId, isOfDueJobs: true }, isVisible)
  }

  /** The first call lists the topics, because only this broker knows which of them the caller may see. */
  async #pointsOf(
    series: { groupId: string; isOfDueJobs: boolean },
    isVisible: (topic: string) => boolean,
  ): Promise<LagPoint[]> {
    const { topics } = await this.#ask(reportCalls.lagHistory, { ...series, topics: [] })
    const { points } = await this.#ask(reportCalls.lagHistory, {
      ...series,
      topics: topics.filter(isVisible),
    })
    return points.map(({ timeMs, lag }) => ({ timeMs, lag: orNull(lag) }))
  }

  /** Asks the active controller or, failing that, the others. Without any, this broker answers with what it has. */
  async #ask<Request, Response>(
    call: PeerCall<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response> {
    const { calls, controllerId, controllers, nodeId } = this.#broker
    for (const id of keepsHistory(this.#broker) ? [] : new Set([controllerId, ...controllers])) {
      try {
        return await calls.call(id, call, request)
      } catch (error) {
        if (!(error instanceof Refused)) throw error
      }
    }
    return await calls.call(nodeId, call, request)
  }
}
