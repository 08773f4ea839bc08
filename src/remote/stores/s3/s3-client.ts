/** Signed requests to one bucket. */
import type * as http from 'node:http'
import aws4 from 'aws4'
import { sizeOf } from '../../../base/bytes.ts'
import { type PinnedAddress, raceAddresses } from '../../../io/address-race.ts'
import type { Clock } from '../../../io/world.ts'
import { amazonHost, type EndpointVariant } from './amazon-host.ts'
import type { ConnectionOptions, Connections } from './connections.ts'
import type { AwsCredentials, CredentialSource } from './credentials.ts'
import { type ErrorResponse, faultOf, faultOfError, mayNeedNewCredentials } from './failures.ts'
import { elementText } from './xml.ts'

export interface BucketAddress extends EndpointVariant, ConnectionOptions {
  readonly bucket: string
  /** The region to begin with. The client follows a server that names a different one. */
  readonly region: string
  /** Null for Amazon's endpoint of the region. */
  readonly endpoint: URL | null
  /** Whether the bucket is the first name of the path. Otherwise it is that of the host. */
  readonly isPathStyle: boolean
}

export interface S3Request {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE'
  /** Empty for the bucket itself. */
  readonly key: string
  readonly query?: Readonly<Record<string, string>>
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: readonly Buffer[]
  /** Takes the body of a successful response instead of `text`. The function that it returns tells when it has enough. */
  readonly receiver?: (response: http.IncomingMessage) => (chunk: Buffer) => boolean
}

export interface S3Response extends ErrorResponse {
  readonly headers: http.IncomingHttpHeaders
}

/** What a signature depends on, and a server can correct. */
interface Signing {
  readonly region: string
  /** How far the server's clock is ahead of this machine's. */
  readonly clockOffsetMs: number
}

/** Bounds a request that waits for credentials or for a connection, or whose bytes only trickle. */
const requestMsMax = 600_000
/** A page of a listing has at most 1,000 keys of 1 KiB. */
const textBytesMax = 8 * 1024 * 1024
/** S3 tolerates 15 minutes, and other AWS services five. */
const clockSkewMsMax = 240_000
/** One for the region and one for the clock. */
const correctionsMax = 2

export const isRegionName = (text: string): boolean => /^[\w-]{1,64}$/.test(text)

/** Returns the host, port and path of a bucket. */
export function bucketUrlOf(address: BucketAddress, region: string): URL {
  const { bucket, endpoint, isPathStyle } = address
  const url = new URL(endpoint ?? `https://${amazonHost(region, address)}`)
  if (isPathStyle) url.pathname = `${url.pathname.replace(/\/$/, '')}/${bucket}`
  else url.hostname = `${bucket}.${url.hostname}`
  return url
}

interface S3Connections {
  readonly toStore: Connections
  /** To the service that issues credentials, such as STS. */
  readonly toIssuer: Connections
}

export class S3Client {
  readonly #address: BucketAddress
  readonly #credentials: CredentialSource
  readonly #clock: Clock
  readonly #connections: S3Connections
  readonly #inProgress = new Set<AbortController>()
  #signing: Signing
  #isClosed = false

  constructor(
    address: BucketAddress,
    connections: S3Connections,
    credentials: CredentialSource,
    clock: Clock,
  ) {
    this.#address = address
    this.#credentials = credentials
    this.#clock = clock
    this.#connections = connections
    this.#signing = { region: address.region, clockOffsetMs: 0 }
  }

  get endpoint(): URL | null {
    return this.#address.endpoint
  }

  /** Resolves with a response of any status. @throws StoreFaulted when there is none */
  async send(operation: string, request: S3Request): Promise<S3Response> {
    const controller = new AbortController()
    const { signal } = controller
    const timer = this.#clock.setTimer(requestMsMax, () =>
      controller.abort(new Error(`no complete response within ${requestMsMax / 1000} s`)),
    )
    this.#inProgress.add(controller)
    try {
      if (this.#isClosed) throw closed()
      const aborted = new Promise<never>((_, reject) =>
        signal.addEventListener('abort', () => reject(signal.reason)),
      )
      return await Promise.race([this.#sendCorrecting(operation, request, signal), aborted])
    } catch (error) {
      throw faultOfError(operation, error)
    } finally {
      timer.cancel()
      this.#inProgress.delete(controller)
    }
  }

  close(): void {
    this.#isClosed = true
    for (const controller of this.#inProgress) controller.abort(closed())
    this.#connections.toStore.close()
    this.#connections.toIssuer.close()
  }

  /** Repeats a request that was signed for the wrong region or with the wrong time. */
  async #sendCorrecting(operation: string, request: S3Request, signal: AbortSignal): Promise<S3Response> {
    const credentials = await this.#credentials.get()
    for (let corrections = 0; ; corrections++) {
      const signing = this.#signing
      const url = bucketUrlOf(this.#address, signing.region)
      const proxy = this.#connections.toStore.describeProxy(url)
      const response = await this.#exchange(request, credentials, signal).catch((error: unknown) => {
        throw faultOfError(operation + proxy, error)
      })
      if (proxy !== '' && !isFromS3(response)) throw faultOf(operation + proxy, response)
      const corrected = correctedSigning(signing, response, Date.now())
      if (corrected === null || corrections === correctionsMax) {
        if (mayNeedNewCredentials(response)) this.#credentials.invalidate()
        return response
      }
      this.#signing = corrected
    }
  }

  #exchange(request: S3Request, credentials: AwsCredentials, signal: AbortSignal): Promise<S3Response> {
    const { method, body = [] } = request
    const { silenceMsMax } = this.#address
    const url = bucketUrlOf(this.#address, this.#signing.region)
    signal.throwIfAborted()
    return new Promise((resolve, reject) => {
      const { path = '', headers = {} } = this.#sign(request, url, credentials)
      let hasResponse = false
      const onError = (error: NodeJS.ErrnoException, sent: http.ClientRequest): void => {
        // The server may close an idle connection just as it is reused, and every request is idempotent.
        const isStale =
          sent.reusedSocket && !hasResponse && ['ECONNRESET', 'EPIPE'].includes(error.code ?? '')
        if (isStale && !signal.aborted) resolve(this.#exchange(request, credentials, signal))
        else reject(error)
      }
      const onResponse = (response: http.IncomingMessage, sent: http.ClientRequest): void => {
        hasResponse = true
        const { statusCode: status = 0 } = response
        const chunks: Buffer[] = []
        let bytes = 0
        const collect = (chunk: Buffer): boolean => {
          chunks.push(chunk)
          bytes += chunk.length
          return bytes > textBytesMax
        }
        const receive = (status < 300 && request.receiver?.(response)) || collect
        const finish = (): void => {
          const text = Buffer.concat(chunks).toString()
          const shown = status < 300 ? text : withoutSecrets(text, credentials)
          resolve({
            status,
            headers: response.headers,
            text: shown,
            credentialSource: credentials.source,
          })
          // Keep the connection only if both directions are complete.
          if (!response.complete || !sent.writableFinished) sent.destroy()
        }
        response.on('error', reject).on('end', finish)
        response.on('data', (chunk: Buffer) => {
          if (!sent.destroyed && !signal.aborted && receive(chunk)) finish()
        })
      }
      const open = (pinned: PinnedAddress): http.ClientRequest => {
        const sent = this.#connections.toStore.request(url, { method, path, headers, signal, ...pinned })
        sent.on('response', (response) => onResponse(response, sent))
        sent.on('timeout', () => {
          reject(new Error(`the server was silent for ${silenceMsMax / 1000} s`))
          abandon()
        })
        for (const part of body) sent.write(part)
        return sent.end()
      }
      const abandon = raceAddresses(open, onError)
    })
  }

  #sign({ method, key, query = {}, headers, body }: S3Request, url: URL, credentials: AwsCredentials) {
    const names = key === '' ? [] : key.split('/').map(encodeStrictly)
    const search = Object.entries(query).map(([name, value]) => `${name}=${encodeStrictly(value)}`)
    const path = [url.pathname.replace(/\/$/, ''), ...names].join('/') || '/'
    const { accessKeyId, secretAccessKey, sessionToken } = credentials
    const { region, clockOffsetMs } = this.#signing
    // The server lives in real time, also when a test advances the broker's clock.
    const time = new Date(Date.now() + clockOffsetMs).toISOString()
    return aws4.sign(
      {
        service: 's3',
        region,
        method,
        host: url.host,
        path: search.length === 0 ? path : `${path}?${search.join('&')}`,
        headers: {
          ...headers,
          'X-Amz-Date': time.replace(/[-:]|\.\d+/g, ''),
          // The signature covers a body through its Content-MD5, which saves a second pass with SHA-256.
          ...(body && { 'Content-Length': sizeOf(body), 'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD' }),
        },
      },
      { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) },
    )
  }
}

/** Tells the store's responses from a proxy's own, which include login pages with the status 200. */
function isFromS3({ status, headers, text }: S3Response): boolean {
  if (headers['x-amz-request-id'] !== undefined || elementText(text, 'Code') !== null) return true
  return (status < 300 || status === 416) && !headers['content-type']?.startsWith('text/html')
}

/** Returns null unless the response is an error that shows a different region or time. */
function correctedSigning(
  used: Signing,
  { status, headers, text }: S3Response,
  nowMs: number,
): Signing | null {
  if (status < 300) return null
  const region = String(headers['x-amz-bucket-region'] ?? elementText(text, 'Region') ?? used.region)
  if (region !== used.region && isRegionName(region)) return { ...used, region }
  const clockOffsetMs = Date.parse(elementText(text, 'ServerTime') ?? headers.date ?? '') - nowMs
  const isSkewed = Math.abs(clockOffsetMs - used.clockOffsetMs) > clockSkewMsMax
  return isSkewed && [400, 401, 403].includes(status) ? { ...used, clockOffsetMs } : null
}

/** The key id is hidden too, because it is the secret if somebody has swapped the two. */
function withoutSecrets(
  text: string,
  { accessKeyId, secretAccessKey, sessionToken }: AwsCredentials,
): string {
  const secrets = [sessionToken, secretAccessKey, accessKeyId].flatMap((secret) => secret || [])
  return text.replace(/(?<=<Message>)[^<]*/g, (message) =>
    secrets.reduce((shown, secret) => shown.replaceAll(secret, '[hidden]'), message),
  )
}

/** Percent-encodes all but the unreserved characters of RFC 3986, as Signature Version 4 requires. */
function encodeStrictly(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`,
  )
}

const closed = (): Error => new Error('the store is closed')
