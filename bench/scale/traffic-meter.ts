/** Counts what brokers send each other on a simulated network. */
import type { Connection, Net } from '../../src/io/world.ts'
import { prefixBytes } from '../../src/protocol/peer/frame.ts'

/** What one broker has sent and received. A message is a frame, which may carry the messages of many quorums. */
export interface Traffic {
  messages: number
  bytes: number
}

export class TrafficMeter {
  readonly #byHost = new Map<string, Traffic>()

  of(host: string): Traffic {
    const traffic = this.#byHost.get(host) ?? { messages: 0, bytes: 0 }
    this.#byHost.set(host, traffic)
    return traffic
  }

  reset(): void {
    for (const traffic of this.#byHost.values()) traffic.messages = traffic.bytes = 0
  }

  /** Returns a view of `net` whose writes count for `host` and for their receivers. */
  metered(host: string, net: Net): Net {
    const meter = (connection: Connection) => this.#meter(host, connection)
    return {
      isSimulated: true,
      listen: (at, onConnection) => net.listen(at, (connection) => onConnection(meter(connection))),
      connect: (to) => net.connect(to).then(meter),
    }
  }

  #meter(host: string, connection: Connection): Connection {
    const ends = [this.of(host), this.of(connection.remote.slice(0, connection.remote.lastIndexOf(':')))]
    const write = connection.write.bind(connection)
    const countFrames = frameCounter()
    connection.write = (buffers) => {
      for (const buffer of buffers) {
        const frames = countFrames(buffer)
        for (const end of ends) {
          end.messages += frames
          end.bytes += buffer.length
        }
      }
      return write(buffers)
    }
    return connection
  }
}

/** Returns a function that takes the pieces of a stream in order, and tells how many frames begin in each. */
export function frameCounter(): (piece: Buffer) => number {
  let restBytes = 0
  let sizeField = Buffer.alloc(0)
  return (piece) => {
    let frames = 0
    for (let at = 0; at < piece.length;) {
      if (restBytes > 0) {
        const skipped = Math.min(restBytes, piece.length - at)
        restBytes -= skipped
        at += skipped
        continue
      }
      if (sizeField.length === 0) frames++
      const part = piece.subarray(at, at + 4 - sizeField.length)
      at += part.length
      sizeField = Buffer.concat([sizeField, part])
      if (sizeField.length < 4) continue
      restBytes = prefixBytes - 4 + sizeField.readInt32BE()
      sizeField = sizeField.subarray(4)
    }
    return frames
  }
}
