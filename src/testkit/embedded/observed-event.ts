/**
 * An event of a broker, as `onEvent` receives it. The package exports this type as `BrokerEvent`. The name is any
 * string, so that a program compiles with releases that have more or fewer events.
 */
export interface ObservedEvent<Name extends string = string> {
  readonly level: 'debug' | 'info' | 'warn' | 'error'
  /** Stable across releases: 'log.tail.cut', 'connection.refused', ... */
  readonly event: Name
  /** A sentence that says what happened, what it means and what to do. */
  readonly message: string
  readonly [detail: string]: unknown
}
