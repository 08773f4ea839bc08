/** lograft's own API, for `lograft backup create` (docs/internals/client-and-tools.md#recovery-and-backups). */
import { api, array, bool, bytes, int16, int32, string, uuid } from '../notation.ts'

/** The cluster's state, with every change that was committed before the request. */
export const ExportCluster = api({
  key: 30_002,
  name: 'ExportCluster',
  versions: [0, 0],
  flexible: 0,
  request: { includeCredentials: bool },
  response: {
    errorCode: int16,
    errorMessage: string.nullable.or(null),
    /** As in machines/cluster/image.ts. */
    image: bytes,
    omittedCredentials: int32.or(0),
    /** By partition index; -1 where the broker knows no leader. */
    topics: array({ topicId: uuid, leaders: array(int32) }),
  },
})
