/** @source Kafka's org.apache.kafka.common.internals.Topic */

const legal = /^[a-zA-Z0-9._-]+$/
export const topicNameLengthMax = 249

/**
 * Returns why `name` is not a valid topic name, or null. Topic names never reach the file system, because
 * directories are named by topic id.
 */
export function topicNameFault(name: string): string | null {
  if (name === '') return 'a topic name must not be empty'
  if (name === '.' || name === '..') return `a topic name must not be '${name}'`
  if (name.length > topicNameLengthMax)
    return `a topic name has at most ${topicNameLengthMax} characters, not ${name.length}`
  if (!legal.test(name)) return `a topic name may contain only letters, digits, '.', '_' and '-'`
  return null
}
