/** The socket that Node's HTTP client and server get in a simulation. */
import type { AddressInfo } from 'node:net'
import { getSystemErrorMap } from 'node:util'
import { ConnectionSocket } from '../../../../io/connection-socket.ts'
import type { Connection } from '../../../../io/world.ts'
import type { OpenHandle } from '../active-handles.ts'
import type { SimulatedProcess } from '../processes.ts'

/** Simulated machines have names only, and libraries expect an IP address. */
export const loopback = '127.0.0.1'

/** An error with the properties that Node gives to that of a system call. */
export function systemError(syscall: string, code: string, detail = '', properties: object = {}): Error {
  const [errno] = [...getSystemErrorMap()].find(([, [name]]) => name === code) ?? []
  return Object.assign(new Error(`${syscall} ${code}${detail}`), { errno, code, syscall }, properties)
}

export class VirtualSocket extends ConnectionSocket {
  connecting = true
  readonly remoteFamily = 'IPv4'
  readonly localAddress = loopback
  localPort = 0
  /** Whether it stands for a TLS socket. The bytes are plain text all the same. */
  readonly encrypted: boolean
  readonly #handle: OpenHandle
  #beforeNextWrite: ((write: () => void) => void) | null = null

  constructor(owner: SimulatedProcess, encrypted: boolean) {
    super(owner.clock)
    this.encrypted = encrypted
    this.#handle = owner.handles.open()
  }

  override ref(): this {
    this.#handle.setRef(true)
    return this
  }

  override unref(): this {
    this.#handle.setRef(false)
    return this
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#handle.close()
    super._destroy(error, done)
  }

  override attach(connection: Connection): this {
    super.attach(connection)
    const onEnd = connection.onClose.bind(connection)
    connection.onClose = (fault) => {
      if (fault === null) onEnd(null)
      else this.destroy(systemError('read', 'ECONNRESET'))
    }
    this.remoteAddress = loopback
    this.connecting = false
    return this
  }

  address(): AddressInfo {
    return { address: this.localAddress, family: 'IPv4', port: this.localPort }
  }

  resetAndDestroy(): this {
    return this.destroy()
  }

  /** The next write, and with it all later ones, waits until `gate` calls back. */
  holdOutput(gate: (write: () => void) => void): void {
    this.#beforeNextWrite = gate
  }

  override _write(chunk: Buffer, encoding: BufferEncoding, done: () => void): void {
    const gate = this.#beforeNextWrite
    this.#beforeNextWrite = null
    if (gate === null) super._write(chunk, encoding, done)
    else gate(() => super._write(chunk, encoding, done))
  }
}
