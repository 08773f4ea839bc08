import { api, array, int16, int32, string, uuid } from '../notation.ts'

/**
 * Deletes the delivery state that an empty share group has for whole topics.
 * @source KIP-932
 */
export const DeleteShareGroupOffsets = api({
  key: 92,
  name: 'DeleteShareGroupOffsets',
  versions: [0, 0],
  flexible: 0,
  request: {
    groupId: string,
    topics: array({ topicName: string }),
  },
  response: {
    throttleTimeMs: int32.or(0),
    errorCode: int16,
    errorMessage: string.nullable.or(null),
    responses: array({
      topicName: string,
      topicId: uuid,
      errorCode: int16,
      errorMessage: string.nullable.or(null),
    }),
  },
})
