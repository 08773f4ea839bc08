import { ProduceOrder } from '../../src/handlers/produce-order.ts'

/** The `ProduceOrder` of a caller that has no socket to pause or close. */
export function socketlessOrder(): ProduceOrder {
  return new ProduceOrder(
    { isPipelining: false, pauseUntil: async (wait) => void (await wait), finish: () => {} },
    { monotonic: () => 0 },
  )
}
