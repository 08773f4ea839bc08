/** What the error responses of S3 and compatible servers mean. */
import { isError } from '../../../base/errors.ts'
import { type StoreFailure, StoreFaulted } from '../../../io/object-store.ts'
import { elementText } from './xml.ts'

export interface ErrorResponse {
  readonly status: number
  /** The body, with any credentials that an error echoes hidden. */
  readonly text: string
  readonly credentialSource: string
}

interface Diagnosis {
  readonly failure: StoreFailure
  readonly advice?: string
}

/** Each pattern is tried on 'CODE: MESSAGE'. None of these errors is cured by different credentials. */
const knownErrors: readonly (readonly [RegExp, Diagnosis])[] = [
  [/^NoSuchKey:/, { failure: 'missing' }],
  [
    /^(RequestTimeout|BadDigest|IncompleteBody|InternalError|ServiceUnavailable|OperationAborted|PriorRequestNotComplete|KMS\.(KMSInternal|DependencyTimeout|KeyUnavailable))/,
    { failure: 'unavailable' },
  ],
  [/^[\w.]*(Throttl|SlowDown|TooManyRequests|LimitExceeded)/, { failure: 'unavailable' }],
  // Garage reports its quota as AccessDenied.
  [
    /^\w*(QuotaExceeded|StorageFull)|quota is reached/,
    {
      failure: 'unavailable',
      advice:
        'The store is full: raise its quota, or lower lograft.remote.delete.delay.ms and the retention of tiered topics',
    },
  ],
  [
    /^RequestTimeTooSkewed:/,
    { failure: 'unavailable', advice: 'Correct the clock of this machine or of the server' },
  ],
  [
    /^InvalidObjectState:/,
    {
      failure: 'refused',
      advice:
        'The object is archived: restore it in the bucket, and remove the lifecycle rule that archives this prefix',
    },
  ],
  [
    /^KMS\./,
    { failure: 'refused', advice: "Check the bucket's KMS key and lograft.remote.encryption.kms.id" },
  ],
]

export function failureOfStatus(status: number): StoreFailure {
  return (status >= 500 && status !== 501) || [307, 408, 429].includes(status) ? 'unavailable' : 'refused'
}

/** Explains a response that is not the expected one. S3 may also send an error with the status 200. */
export function faultOf(operation: string, { status, text, credentialSource }: ErrorResponse): StoreFaulted {
  const { summary, known } = parseError(text)
  const failure = known?.failure ?? failureOfStatus(status)
  const cause =
    summary === null
      ? `the server responded with status ${status}${failure === 'refused' ? ', and not as S3 would' : ''}`
      : `${summary} (status ${status})`
  const isDenied = known === undefined && (status === 401 || status === 403)
  const user = isDenied ? `, with the credentials of ${credentialSource}` : ''
  const advice = known?.advice === undefined ? '' : `. ${known.advice}`
  return new StoreFaulted(failure, `${operation}: ${cause}${user}${advice}`)
}

/** Explains why a request has got no response. */
export function faultOfError(operation: string, error: unknown): StoreFaulted {
  if (error instanceof StoreFaulted) return error
  const code = String((error as NodeJS.ErrnoException).code)
  // A certificate that is not trusted, or https to a port without TLS, does not pass by itself.
  const failure = /CERT|^UNABLE_TO_|^EPROTO$|^ERR_SSL_WRONG/.test(code) ? 'refused' : 'unavailable'
  // With several addresses for a name, Node's error has no message.
  return new StoreFaulted(failure, operation, {
    cause: isError(error) && error.message === '' ? new Error(code) : error,
  })
}

/** Servers have no common code for a key that is unknown or has expired, so every unexplained refusal counts. */
export function mayNeedNewCredentials({ status, text }: ErrorResponse): boolean {
  return [400, 401, 403].includes(status) && parseError(text).known === undefined
}

function parseError(text: string): {
  readonly summary: string | null
  readonly known: Diagnosis | undefined
} {
  const error = text.slice(Math.max(0, text.indexOf('<Error')))
  const code = elementText(error, 'Code')?.slice(0, 60)
  if (code === undefined) return { summary: null, known: undefined }
  const message = elementText(error, 'Message')?.replace(/\s+/g, ' ').slice(0, 300) ?? ''
  const known = knownErrors.find(([pattern]) => pattern.test(`${code}: ${message}`))?.[1]
  return { summary: message === '' ? code : `${code}: ${message}`, known }
}
