/** What the adapter needs of Node beyond the client's transport: the environment, and the application's own sockets. */
import { connect as connectTcp, isIP, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { type PinnedAddress, raceAddresses } from '../../src/io/address-race.ts'
import { formatAddress } from '../base/address.ts'
import { ConnectFailed } from '../base/errors.ts'
import { type ConnectOptions, nodeTransport, type Stream, toStream } from '../base/transport.ts'
import type { ISocketFactory, ISocketFactoryArgs, KafkaConfig } from './types.ts'

export function environmentLogLevel(): string {
  return process.env.KAFKAJS_LOG_LEVEL?.toUpperCase() ?? ''
}

/** Passes every option on to Node. The client's own `tls` option accepts only some of them. */
export const defaultSocketFactory: ISocketFactory = (args) => openSocket(args, {})

function openSocket({ host, port, ssl, onConnect }: ISocketFactoryArgs, pinned: PinnedAddress): Socket {
  const socket = ssl
    ? connectTls({ host, port, ...(isIP(host) === 0 && { servername: host }), ...ssl, ...pinned }, onConnect)
    : connectTcp({ host, port, ...pinned }, onConnect)
  return socket.setKeepAlive(true, 60_000)
}

/** Connects as `ssl` and `socketFactory` demand. */
export function connectSocket({ ssl, socketFactory }: KafkaConfig, options: ConnectOptions): Promise<Stream> {
  if (socketFactory == null && !ssl) return nodeTransport.net.connect(options)
  const { host, port, timeoutMs, signal } = options
  const address = formatAddress(options)
  return new Promise((resolve, reject) => {
    let destroy = (): void => {}
    let isSettled = false
    const settle = (): boolean => {
      timer.cancel()
      signal?.removeEventListener('abort', abandon)
      const isFirst = !isSettled
      isSettled = true
      return isFirst
    }
    const fail = (cause?: unknown): void => {
      if (!settle()) return
      destroy()
      reject(
        new ConnectFailed(address, cause === undefined ? 'did not respond' : `failed: ${cause}`, { cause }),
      )
    }
    const abandon = (): void => fail()
    const succeed = (socket: Socket | undefined): void => {
      if (socket === undefined || !settle()) return
      // A tunnel may return a stream that is no socket.
      socket.setNoDelay?.(true)
      socket.on('end', () => socket.destroy())
      resolve(toStream(socket, address, false))
    }
    const timer = nodeTransport.clock.setTimer(timeoutMs, abandon)
    signal?.addEventListener('abort', abandon)
    const open = (factory: ISocketFactory): Socket => {
      let socket: Socket | undefined
      // The factory may call back before it has returned, and may throw after that.
      const onConnect = (): void => queueMicrotask(() => succeed(socket))
      socket = factory({ host, port, ssl: ssl === true ? {} : ssl || null, onConnect } as ISocketFactoryArgs)
      return socket
    }
    try {
      if (socketFactory == null)
        destroy = raceAddresses((pinned) => open((args) => openSocket(args, pinned)), fail)
      else {
        const socket = open(socketFactory)
        destroy = () => void socket.destroy()
        socket.on('error', fail)
      }
    } catch (cause) {
      fail(cause)
    }
  })
}
