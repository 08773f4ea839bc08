/** The timers, sockets and servers that keep a simulated process from exiting, as Node's event loop counts them. */
import type { Transport } from '../../../../client/client.ts'
import type { Clock, Connection } from '../../../io/world.ts'

export interface ActiveHandle {
  hasRef(): boolean
  readonly isInterval?: boolean
}

export interface OpenHandle {
  setRef(this: void, isReferenced: boolean): void
  close(): void
}

export class ActiveHandles {
  readonly #handles = new Set<ActiveHandle>()

  get isIdle(): boolean {
    return ![...this.#handles].some((handle) => handle.hasRef())
  }

  get hasInterval(): boolean {
    return [...this.#handles].some((handle) => handle.isInterval === true && handle.hasRef())
  }

  add(handle: ActiveHandle): void {
    this.#handles.add(handle)
  }

  delete(handle: ActiveHandle): void {
    this.#handles.delete(handle)
  }

  /** Adds a handle that is referenced at first. */
  open(): OpenHandle {
    let hasRef = true
    const handle = { hasRef: () => hasRef }
    this.add(handle)
    return {
      setRef: (isReferenced) => {
        hasRef = isReferenced
      },
      close: () => this.delete(handle),
    }
  }
}

/** Returns a clock for Kafka clients whose pending callbacks are handles. */
export function heldClock(clock: Clock, handles: ActiveHandles): Transport['clock'] {
  const closing = (handle: OpenHandle, callback: () => void) => (): void => {
    handle.close()
    callback()
  }
  return {
    now: () => clock.now(),
    monotonic: () => clock.monotonic(),
    soon: (callback) => clock.soon(closing(handles.open(), callback)),
    setTimer: (delayMs, callback) => {
      const handle = handles.open()
      const timer = clock.setTimer(delayMs, closing(handle, callback))
      return { cancel: closing(handle, () => timer.cancel()), setAwaited: handle.setRef }
    },
  }
}

/** Returns a connection for a Kafka client that closes the handle when it is closed. */
export function heldConnection(inner: Connection, handle: OpenHandle): Connection {
  const outer: Connection = Object.assign(Object.create(inner) as Connection, {
    onData: () => {},
    onClose: () => {},
    onDrain: () => {},
    setAwaited: handle.setRef,
  })
  inner.onData = (chunk) => outer.onData(chunk)
  inner.onDrain = () => outer.onDrain()
  inner.onClose = (fault) => {
    handle.close()
    outer.onClose(fault)
  }
  return outer
}
