/** The work of one turn, and the interface through which a library does it. */

export interface Turn {
  readonly library: 'typed' | 'by hand' | 'kafkajs' | '@platformatic/kafka'
  /** The built checkout whose client is used. */
  readonly checkout: string
  readonly bootstrap: string
  /** The address of the schema registry. */
  readonly registry: string
  readonly topic: string
  readonly verb: 'send' | 'loop'
  readonly format: 'JSON' | 'Avro'
  /** Records. */
  readonly count: number
}

export interface Order {
  id: number
  customer: string
  cents: number
  note: string
  tags: string[]
}

export const orderSchema = {
  type: 'record',
  name: 'Order',
  fields: [
    { name: 'id', type: 'long' },
    { name: 'customer', type: 'string' },
    { name: 'cents', type: 'int' },
    { name: 'note', type: 'string' },
    { name: 'tags', type: { type: 'array', items: 'string' } },
  ],
} as const

export interface OrderLibrary {
  /** Resolves when all are acknowledged, with acks=all. */
  send(orders: readonly Order[]): Promise<unknown>
  /** Reads from the beginning as a group of one, until `isLast` returns true for an order. */
  loop(groupId: string, isLast: (order: Order) => boolean): Promise<void>
}
