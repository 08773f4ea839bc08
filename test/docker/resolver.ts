/** A DNS server for the test's own network. It knows only the names that it is given. @source RFC 1035, section 4.1 */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'

const headerBytes = 12
const typeA = 1

export class Resolver {
  readonly addresses = new Map<string, string>()
  /** Queries for these names get no response, as when they are forwarded to a server that is down. */
  readonly silent = new Set<string>()
  /** The names that were asked for and had no address. */
  readonly missed: string[] = []
  readonly #socket = createSocket('udp4')

  async listen(address: string): Promise<void> {
    this.#socket.on('message', (query, from) => {
      const response = this.#respond(query)
      if (response !== null) this.#socket.send(response, from.port, from.address)
    })
    await once(this.#socket.bind(53, address).unref(), 'listening')
  }

  #respond(query: Buffer): Buffer | null {
    const labels: string[] = []
    let at = headerBytes
    for (let length = query.readUInt8(at++); length > 0; length = query.readUInt8(at++)) {
      labels.push(query.toString('latin1', at, at + length))
      at += length
    }
    const name = labels.join('.')
    const address = this.addresses.get(name)
    if (address === undefined) this.missed.push(name)
    if (this.silent.has(name)) return null
    const head = Buffer.from(query.subarray(0, at + 4))
    const hasRecord = address !== undefined && query.readUInt16BE(at) === typeA
    // A response, with recursion, and NXDOMAIN or no error.
    head.writeUInt16BE(address === undefined ? 0x8183 : 0x8180, 2)
    head.fill(0, 6, headerBytes).writeUInt16BE(Number(hasRecord), 6)
    if (!hasRecord) return head
    // The name of the question, type A, class IN, a TTL of 30 s, and four bytes.
    const record = [0xc0, headerBytes, 0, typeA, 0, 1, 0, 0, 0, 30, 0, 4, ...address.split('.').map(Number)]
    return Buffer.concat([head, Buffer.from(record)])
  }
}
