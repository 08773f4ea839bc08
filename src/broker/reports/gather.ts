import { Refused } from '../../base/errors.ts'
import type { BrokerStorage } from '../../protocol/apis/describe-storage.ts'
import type { PeerCall } from '../../protocol/peer/peer-call.ts'
import { reportCalls } from '../../protocol/peer/report-calls.ts'
import type { Broker } from '../broker.ts'
import type { Gathered } from '../status.ts'

/** Calls all brokers at once, including this one. Those in `skipped` count as unreported without a call. */
export async function gather<Request, Response, Item>(
  broker: Broker,
  call: PeerCall<Request, Response>,
  request: NoInfer<Request>,
  itemsOf: (response: Response, nodeId: number) => readonly Item[],
  skipped: readonly number[] = [],
): Promise<Gathered<Item>> {
  const unreported: number[] = []
  const lists = [...broker.image.brokers.keys()].map(async (nodeId) => {
    try {
      if (broker.isAlive(nodeId) && !skipped.includes(nodeId))
        return itemsOf(await broker.calls.call(nodeId, call, request), nodeId)
    } catch (error) {
      if (!(error instanceof Refused)) throw error
    }
    unreported.push(nodeId)
    return []
  })
  return { items: (await Promise.all(lists)).flat(), unreported: unreported.sort((a, b) => a - b) }
}

export function gatherStorage(broker: Broker): Promise<Gathered<BrokerStorage>> {
  return gather(broker, reportCalls.storage, {}, (report) => [report])
}
