import { api, array, bytes, int8, int16, int32, string } from '../notation.ts'

/**
 * Sets and deletes the SCRAM credentials of users. The client salts the password, so the broker never sees it.
 * @source KIP-554
 */
export const AlterUserScramCredentials = api({
  key: 51,
  name: 'AlterUserScramCredentials',
  versions: [0, 0],
  flexible: 0,
  request: {
    deletions: array({ name: string, mechanism: int8 }),
    upsertions: array({
      name: string,
      mechanism: int8,
      iterations: int32,
      salt: bytes,
      saltedPassword: bytes,
    }),
  },
  response: {
    throttleTimeMs: int32.or(0),
    results: array({
      user: string,
      errorCode: int16,
      errorMessage: string.nullable,
    }),
  },
})
