/** The topic of the schema registry. It has Confluent's name and record format, so that a registry can be moved. */
export const schemasTopicName = '_schemas'
