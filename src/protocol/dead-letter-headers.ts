/** The headers that brokers and the client add to a dead letter. Their values are text. @source KIP-1191 */

export const deadLetterHeaderPrefix = '__dlq.errors.'

/** Kafka writes the first six. Only lograft's brokers write `topic.id` and `leader.epoch`, and only clients before 0.11 `truncated`. */
export type DeadLetterHeader =
  | 'topic'
  | 'partition'
  | 'offset'
  | 'group'
  | 'delivery.count'
  | 'message'
  | 'class'
  | 'code'
  | 'stack'
  | 'topic.id'
  | 'leader.epoch'
  | 'truncated'

export const deadLetterHeaderKey = (name: DeadLetterHeader): string => deadLetterHeaderPrefix + name

/** Returns the headers in the order of the keys, without those whose value is null. */
export function deadLetterHeaders(
  values: Partial<Record<DeadLetterHeader, string | number | boolean | null>>,
): { key: string; value: Buffer }[] {
  return Object.entries(values).flatMap(([name, value]) =>
    value === null ? [] : { key: deadLetterHeaderPrefix + name, value: Buffer.from(String(value)) },
  )
}
