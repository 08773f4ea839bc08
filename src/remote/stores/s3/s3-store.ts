/** An object store under a prefix of an S3 bucket. It uses only the requests that all compatible servers have. */
import { sizeOf } from '../../../base/bytes.ts'
import { type ObjectPage, type ObjectStore, objectsPerPage, StoreFaulted } from '../../../io/object-store.ts'
import { TaskFailed, type Workers } from '../../../io/workers.ts'
import { checkKey, isKey } from '../keys.ts'
import { faultOf } from './failures.ts'
import { contentMd5 } from './md5.ts'
import type { S3Client, S3Response } from './s3-client.ts'
import { elementText, escapeXml } from './xml.ts'

const keysPerDelete = 1000

/** The server-side encryption that uploads ask for. An empty value leaves the choice to the bucket. */
export interface Encryption {
  readonly algorithm: string
  readonly kmsKeyId: string
}

export class S3Store implements ObjectStore {
  readonly url: string
  readonly #prefix: string
  readonly #client: S3Client
  readonly #workers: Workers
  readonly #encryption: Encryption

  /** @param prefix empty, or ends with '/' */
  constructor(url: string, prefix: string, client: S3Client, workers: Workers, encryption: Encryption) {
    this.url = url
    this.#prefix = prefix
    this.#client = client
    this.#workers = workers
    this.#encryption = encryption
  }

  get endpoint(): string | undefined {
    return this.#client.endpoint?.href
  }

  async put(key: string, body: readonly Buffer[]): Promise<void> {
    const operation = `put ${this.url}/${key}`
    const fullKey = this.#fullKey(key)
    const { algorithm, kmsKeyId } = this.#encryption
    const headers = {
      'Content-Type': 'application/octet-stream',
      'Content-MD5': await this.#md5(operation, body),
      ...(algorithm && { 'X-Amz-Server-Side-Encryption': algorithm }),
      ...(kmsKeyId && { 'X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id': kmsKeyId }),
    }
    checkSuccess(
      operation,
      await this.#client.send(operation, { method: 'PUT', key: fullKey, headers, body }),
    )
  }

  async get(key: string, into: Buffer, position: number): Promise<number> {
    const operation = `get ${this.url}/${key}`
    let filled = 0
    const response = await this.#client.send(operation, {
      method: 'GET',
      key: this.#fullKey(key),
      headers: { Range: `bytes=${position}-${position + Math.max(1, into.length) - 1}` },
      receiver: ({ statusCode }) => {
        // An attempt on the other route may have received a part.
        filled = 0
        // A proxy may ignore the range, and send the whole object.
        let skip = statusCode === 206 ? 0 : position
        return (chunk) => {
          const wanted = chunk.subarray(skip)
          skip -= chunk.length - wanted.length
          const copied = wanted.copy(into, filled)
          filled += copied
          return copied < wanted.length
        }
      },
    })
    // The position is at or after the end of the object.
    if (response.status === 416) return 0
    checkSuccess(operation, response)
    const range = response.headers['content-range'] ?? ''
    if (response.status === 206 && !range.startsWith(`bytes ${position}-`))
      throw new StoreFaulted(
        'unavailable',
        `${operation}: asked for the bytes from ${position}, and got '${range}'`,
      )
    return filled
  }

  async remove(keys: readonly string[]): Promise<void> {
    const fullKeys = keys.map((key) => this.#fullKey(key))
    const operation = `remove objects of ${this.url}`
    for (let at = 0; at < fullKeys.length; at += keysPerDelete) {
      const some = fullKeys.slice(at, at + keysPerDelete)
      if (some.length > 1 && (await this.#removeTogether(operation, some))) continue
      for (const key of some) {
        const response = await this.#client.send(operation, { method: 'DELETE', key })
        if (elementText(response.text, 'Code') !== 'NoSuchKey') checkSuccess(operation, response)
      }
    }
  }

  async list(prefix: string, after = ''): Promise<ObjectPage> {
    const operation = `list ${this.url}/${prefix}`
    const continues = after !== '' && after.startsWith(prefix)
    if (!continues && after > prefix) return { objects: [], isTruncated: false }
    // SeaweedFS omits keys if it continues a listing whose prefix ends inside a name, so ask for the whole directory.
    const asked = continues ? prefix.slice(0, prefix.lastIndexOf('/') + 1) : prefix
    const query = {
      'list-type': '2',
      'max-keys': String(objectsPerPage),
      prefix: this.#prefix + asked,
      ...(continues && { 'start-after': this.#prefix + after }),
    }
    // A truncated page may be empty, or hold only what other programs have put there.
    for (let token: string | null = null; ;) {
      const response: S3Response = await this.#client.send(operation, {
        method: 'GET',
        key: '',
        query: token === null ? query : { ...query, 'continuation-token': token },
      })
      const { text } = response
      if (response.status !== 200 || !text.includes('</ListBucketResult>')) throw faultOf(operation, response)
      const listed = text
        .split('<Contents>')
        .slice(1)
        .map((entry) => ({
          key: elementText(entry, 'Key')?.slice(this.#prefix.length) ?? '',
          size: Number(elementText(entry, 'Size')),
        }))
      const objects = listed.filter(({ key }) => isKey(key) && key.startsWith(prefix) && key > after)
      const isTruncated =
        elementText(text, 'IsTruncated') === 'true' && (listed.at(-1)?.key ?? prefix).startsWith(prefix)
      if (objects.length > 0 || !isTruncated) return { objects, isTruncated }
      const next = elementText(text, 'NextContinuationToken')
      if (next === null || next === token)
        throw new StoreFaulted('unavailable', `${operation}: the listing does not advance`)
      token = next
    }
  }

  close(): void {
    this.#client.close()
    this.#workers.close()
  }

  /** Resolves with false if the server lacks this request, as that of Google does. */
  async #removeTogether(operation: string, keys: readonly string[]): Promise<boolean> {
    const objects = keys.map((key) => `<Object><Key>${escapeXml(key)}</Key></Object>`).join('')
    const body = [Buffer.from(`<Delete><Quiet>true</Quiet>${objects}</Delete>`)]
    const headers = { 'Content-Type': 'application/xml', 'Content-MD5': await this.#md5(operation, body) }
    const response = await this.#client.send(operation, {
      method: 'POST',
      key: '',
      query: { delete: '' },
      headers,
      body,
    })
    if ([400, 405, 501].includes(response.status)) return false
    // Each key that has failed has an error of its own. Garage also reports the keys that did not exist.
    const errors = response.text.split('<Error>').slice(1)
    const failed = errors.find((error) => elementText(error, 'Code') !== 'NoSuchKey')
    checkSuccess(operation, { ...response, text: failed === undefined ? '' : `<Error>${failed}` })
    return true
  }

  async #md5(operation: string, body: readonly Buffer[]): Promise<string> {
    const digest = await contentMd5(this.#workers, body, sizeOf(body)).catch((cause: unknown) => {
      throw cause instanceof TaskFailed ? new StoreFaulted('unavailable', operation, { cause }) : cause
    })
    if (digest === null)
      throw new StoreFaulted('unavailable', `${operation}: the thread for checksums has exited`)
    return digest
  }

  #fullKey(key: string): string {
    checkKey(key)
    return this.#prefix + key
  }
}

function checkSuccess(operation: string, response: S3Response): void {
  if (response.status >= 300 || response.text.includes('<Error')) throw faultOf(operation, response)
}
