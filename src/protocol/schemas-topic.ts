/** The topic of the schema registry. It has Confluent's name and record format, so that a registry can be moved. */
export const schemasTopicName = '_schemas'

export const registryFullMessage =
  "The registry has reached its share of this broker's heap: permanently delete unused schemas, or give all brokers a larger heap"

export const compatibilityLevels = [
  'NONE',
  'BACKWARD',
  'BACKWARD_TRANSITIVE',
  'FORWARD',
  'FORWARD_TRANSITIVE',
  'FULL',
  'FULL_TRANSITIVE',
] as const
