/** The error classes of kafkajs. Programs tell them apart by `name`, `type` and `retriable` as often as by class. */

/** A message, or an error whose message and fields are taken over. */
type Source = string | { message: string; stack?: string; helpUrl?: string | undefined }
type ProtocolSource = Source & { type?: string; code?: number; retriable?: boolean }

export class KafkaJSError extends Error {
  override name = 'KafkaJSError'
  retriable: boolean
  helpUrl: string | undefined

  constructor(
    source: Source = '',
    { retriable = true, cause }: { retriable?: boolean | undefined; cause?: unknown } = {},
  ) {
    super(typeof source === 'string' ? source : source.message || String(source), { cause })
    this.retriable = retriable
    this.helpUrl = typeof source === 'string' ? undefined : source.helpUrl
  }
}

export class KafkaJSNonRetriableError extends KafkaJSError {
  override name = 'KafkaJSNonRetriableError'

  constructor(source?: Source, { cause }: { cause?: unknown } = {}) {
    super(source, { retriable: false, cause })
  }
}

export class KafkaJSNumberOfRetriesExceeded extends KafkaJSNonRetriableError {
  override name = 'KafkaJSNumberOfRetriesExceeded'
  retryCount: number | undefined
  retryTime: number | undefined

  constructor(source: Source, { retryCount, retryTime }: { retryCount?: number; retryTime?: number } = {}) {
    super(source, { cause: source })
    this.retryCount = retryCount
    this.retryTime = retryTime
    // The stack of the last retry's timer would say nothing.
    if (typeof source !== 'string') this.stack = `${this.name}\n  Caused by: ${source.stack}`
  }
}

export class KafkaJSProtocolError extends KafkaJSError {
  override name = 'KafkaJSProtocolError'
  type: string
  code: number

  constructor(
    source: ProtocolSource,
    { retriable = source.retriable }: { retriable?: boolean | undefined } = {},
  ) {
    super(source, { retriable })
    this.type = source.type as string
    this.code = source.code as number
  }
}

export class KafkaJSOffsetOutOfRange extends KafkaJSProtocolError {
  override name = 'KafkaJSOffsetOutOfRange'
  topic: string | undefined
  partition: number | undefined

  constructor(source: ProtocolSource, { topic, partition }: { topic?: string; partition?: number } = {}) {
    super(source)
    this.topic = topic
    this.partition = partition
  }
}

export class KafkaJSMemberIdRequired extends KafkaJSProtocolError {
  override name = 'KafkaJSMemberIdRequired'
  memberId: string | undefined

  constructor(source: ProtocolSource, { memberId }: { memberId?: string } = {}) {
    super(source)
    this.memberId = memberId
  }
}

export class KafkaJSCreateTopicError extends KafkaJSProtocolError {
  override name = 'KafkaJSCreateTopicError'
  topic: string | undefined

  constructor(source: ProtocolSource, topic?: string) {
    super(source)
    this.topic = topic
  }
}

export class KafkaJSAlterPartitionReassignmentsError extends KafkaJSProtocolError {
  override name = 'KafkaJSAlterPartitionReassignmentsError'
  topic: string | undefined
  partition: number | undefined

  constructor(source: ProtocolSource, topic?: string, partition?: number) {
    super(source)
    this.topic = topic
    this.partition = partition
  }
}

export class KafkaJSAggregateError extends Error {
  override name = 'KafkaJSAggregateError'
  errors: readonly unknown[]

  constructor(message: string, errors: readonly unknown[]) {
    super(message)
    this.errors = errors
  }
}

export class KafkaJSConnectionError extends KafkaJSError {
  override name = 'KafkaJSConnectionError'
  broker: string | undefined
  /** That of the socket's error, such as ECONNREFUSED. */
  code: string | undefined

  constructor(source: Source, { broker, code }: { broker?: string; code?: string | undefined } = {}) {
    super(source)
    this.broker = broker
    this.code = code
  }
}

export class KafkaJSConnectionClosedError extends KafkaJSConnectionError {
  override name = 'KafkaJSConnectionClosedError'
  host: string | undefined
  port: number | undefined

  constructor(source: Source, { host, port }: { host?: string; port?: number } = {}) {
    super(source, { broker: `${host}:${port}` })
    this.host = host
    this.port = port
  }
}

interface LateRequest {
  broker?: string | undefined
  correlationId?: number | undefined
  createdAt?: number | undefined
  sentAt?: number | undefined
  pendingDuration?: number | undefined
}

export class KafkaJSRequestTimeoutError extends KafkaJSError {
  override name = 'KafkaJSRequestTimeoutError'

  constructor(
    source: Source,
    { broker, correlationId, createdAt, sentAt, pendingDuration }: LateRequest = {},
  ) {
    super(source)
    Object.assign(this, { broker, correlationId, createdAt, sentAt, pendingDuration })
  }
}

export class KafkaJSMetadataNotLoaded extends KafkaJSError {
  override name = 'KafkaJSMetadataNotLoaded'
}

export class KafkaJSTopicMetadataNotLoaded extends KafkaJSMetadataNotLoaded {
  override name = 'KafkaJSTopicMetadataNotLoaded'
  topic: string | undefined

  constructor(source: Source, { topic }: { topic?: string } = {}) {
    super(source)
    this.topic = topic
  }
}

export class KafkaJSStaleTopicMetadataAssignment extends KafkaJSError {
  override name = 'KafkaJSStaleTopicMetadataAssignment'
  topic: string | undefined
  unknownPartitions: unknown

  constructor(
    source: Source,
    { topic, unknownPartitions }: { topic?: string; unknownPartitions?: unknown } = {},
  ) {
    super(source)
    this.topic = topic
    this.unknownPartitions = unknownPartitions
  }
}

export class KafkaJSServerDoesNotSupportApiKey extends KafkaJSNonRetriableError {
  override name = 'KafkaJSServerDoesNotSupportApiKey'
  apiKey: number | undefined
  apiName: string | undefined

  constructor(source: Source, { apiKey, apiName }: { apiKey?: number; apiName?: string } = {}) {
    super(source)
    this.apiKey = apiKey
    this.apiName = apiName
  }
}

export class KafkaJSDeleteGroupsError extends KafkaJSError {
  override name = 'KafkaJSDeleteGroupsError'
  groups: readonly unknown[]

  constructor(source: Source, groups: readonly unknown[] = []) {
    super(source)
    this.groups = groups
  }
}

export interface FailedDeletion {
  partition: number
  offset: string
  error?: KafkaJSError
}

export class KafkaJSDeleteTopicRecordsError extends KafkaJSError {
  override name = 'KafkaJSDeleteTopicRecordsError'
  partitions: readonly FailedDeletion[]

  constructor({ partitions }: { partitions: readonly FailedDeletion[] }) {
    const retriable = partitions.every(({ error }) => error?.retriable ?? true)
    super('Error while deleting records', { retriable })
    this.partitions = partitions
  }
}

export class KafkaJSBrokerNotFound extends KafkaJSError {
  override name = 'KafkaJSBrokerNotFound'
}

export class KafkaJSNoBrokerAvailableError extends KafkaJSError {
  override name = 'KafkaJSNoBrokerAvailableError'

  constructor() {
    super('No broker available')
  }
}

export class KafkaJSSASLAuthenticationError extends KafkaJSNonRetriableError {
  override name = 'KafkaJSSASLAuthenticationError'
}

export class KafkaJSGroupCoordinatorNotFound extends KafkaJSNonRetriableError {
  override name = 'KafkaJSGroupCoordinatorNotFound'
}

export class KafkaJSNotImplemented extends KafkaJSNonRetriableError {
  override name = 'KafkaJSNotImplemented'
}

export class KafkaJSPartialMessageError extends KafkaJSNonRetriableError {
  override name = 'KafkaJSPartialMessageError'
}

export class KafkaJSUnsupportedMagicByteInMessageSet extends KafkaJSNonRetriableError {
  override name = 'KafkaJSUnsupportedMagicByteInMessageSet'
}

export class KafkaJSInvariantViolation extends KafkaJSNonRetriableError {
  override name = 'KafkaJSInvariantViolation'
}

export class KafkaJSTimeout extends KafkaJSNonRetriableError {
  override name = 'KafkaJSTimeout'
}

export class KafkaJSLockTimeout extends KafkaJSTimeout {
  override name = 'KafkaJSLockTimeout'
}

export class KafkaJSInvalidVarIntError extends KafkaJSNonRetriableError {}

export class KafkaJSInvalidLongError extends KafkaJSNonRetriableError {}

export class KafkaJSFetcherRebalanceError extends Error {}
