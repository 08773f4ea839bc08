/** The types of events. A name or a level that the catalog lacks does not compile. */
import type { EventLevel, EventSection, eventCatalog } from './event-catalog.ts'

export type { EventLevel }

type Sections = (typeof eventCatalog)[keyof typeof eventCatalog]

type NamesIn<Section, Levels> = Section extends EventSection
  ? { [Name in keyof Section]: Section[Name][0] extends Levels ? Name : never }[keyof Section]
  : never

/** The names of the events that the catalog lists with `Level`. */
export type EventName<Level extends EventLevel = EventLevel> = NamesIn<Sections, `${string}${Level}${string}`>

interface EventAt<Level extends EventLevel> {
  readonly level: Level
  /** The name is stable across releases, because alerts are built on it. */
  readonly event: EventName<Level>
  /** A sentence that says what happened, what it means and what to do. */
  readonly message: string
  readonly [detail: string]: unknown
}

/** What a part of the broker reports to its operator: one line of the log. */
export type BrokerEvent = EventAt<'debug'> | EventAt<'info'> | EventAt<'warn'> | EventAt<'error'>

/** Builds an event in a function that is generic in the level, where the compiler cannot pair level and name. */
export function brokerEvent<Level extends EventLevel>(
  level: Level,
  event: EventName<Level>,
  message: string,
): BrokerEvent {
  return { level, event, message } as BrokerEvent
}
