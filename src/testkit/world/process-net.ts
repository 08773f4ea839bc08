import type { Connection, ListeningPort, Net } from '../../io/world.ts'

const pruneSizeMin = 64
const backlogMax = 511

type ListenArguments = Parameters<Net['listen']>

interface Reservation {
  readonly waiting: Set<Connection>
  readonly listening: Promise<ListeningPort>
  accept(connection: Connection): void
}

/**
 * A real or simulated network, as seen by one broker "process" that runs inside this Node process. When the process
 * ends, its ports are free and its connections are closed.
 */
export class ProcessNet implements Net {
  readonly #net: Net
  readonly #admits: () => boolean
  readonly #listeners = new Set<ListeningPort>()
  /** The connections, held weakly so that closed ones are collected: only their owner learns of the close. */
  readonly #connections = new Set<WeakRef<Connection>>()
  readonly #reservations = new Map<number, Reservation>()
  #pruneSize = pruneSizeMin
  #isAlive = true

  /** @param admits decides whether an arriving connection is served or reset */
  constructor(net: Net, admits: () => boolean) {
    this.#net = net
    this.#admits = admits
  }

  get isSimulated(): boolean {
    return this.#net.isSimulated === true
  }

  get acceptedCount(): Net['acceptedCount'] {
    return this.#net.acceptedCount
  }

  /** Opens a port before the process does. Its later `listen` gets the connections that have arrived meanwhile. */
  reserve(address: ListenArguments[0]): void {
    const reservation: Reservation = {
      waiting: new Set(),
      accept: (connection) => {
        if (reservation.waiting.size >= backlogMax) return connection.destroy()
        connection.pause()
        connection.onClose = () => reservation.waiting.delete(connection)
        reservation.waiting.add(connection)
      },
      listening: this.#listen(address, (connection) => reservation.accept(connection)),
    }
    // Avoid an unhandled rejection: `listen` reports the failure later.
    reservation.listening.catch(() => {})
    this.#reservations.set(address.port, reservation)
  }

  listen(...[address, onConnection, onFault]: ListenArguments): Promise<ListeningPort> {
    const reservation = this.#reservations.get(address.port)
    if (reservation === undefined || !this.#isAlive) return this.#listen(address, onConnection, onFault)
    this.#reservations.delete(address.port)
    reservation.accept = onConnection
    for (const connection of reservation.waiting) {
      reservation.waiting.delete(connection)
      connection.resume()
      onConnection(connection)
    }
    return reservation.listening
  }

  async #listen(...[options, onConnection, onFault]: ListenArguments): Promise<ListeningPort> {
    const accept = (connection: Connection): void => {
      if (this.#isAlive && this.#admits()) onConnection(this.#track(connection))
      else connection.destroy()
    }
    if (!this.#isAlive) return await never()
    const listener = await this.#net.listen(options, accept, onFault)
    if (!this.#isAlive) return await listener.close().then(never)
    this.#listeners.add(listener)
    return listener
  }

  async connect(options: Parameters<Net['connect']>[0]): Promise<Connection> {
    if (!this.#isAlive) return await never()
    const connection = await this.#net.connect(options)
    if (this.#isAlive) return this.#track(connection)
    connection.destroy()
    return await never()
  }

  disconnectAll(): void {
    for (const connection of this.#connections) connection.deref()?.destroy()
    this.#connections.clear()
  }

  async end(): Promise<void> {
    this.#isAlive = false
    this.disconnectAll()
    await Promise.all([...this.#listeners].map((listener) => listener.close()))
    this.#listeners.clear()
  }

  #track(connection: Connection): Connection {
    if (this.#connections.size >= this.#pruneSize) {
      for (const known of this.#connections) if (known.deref() === undefined) this.#connections.delete(known)
      this.#pruneSize = Math.max(pruneSizeMin, 2 * this.#connections.size)
    }
    this.#connections.add(new WeakRef(connection))
    return connection
  }
}

const never = (): Promise<never> => new Promise(() => {})
