/** What a log reports to the operator. */
import type { BrokerEvent } from '../base/event.ts'

export type LogEvent = BrokerEvent & {
  /** The log's directory. */
  readonly folder: string
}

export type OnLogEvent = (event: LogEvent) => void
