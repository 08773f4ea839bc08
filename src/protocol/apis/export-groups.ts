/** lograft's own API, for `lograft backup create` (docs/internals/client-and-tools.md#recovery-and-backups). */
import { api, bytes, int16, int32, string } from '../notation.ts'

/** The committed state of the groups in one partition of `__consumer_offsets`, from its leader. */
export const ExportGroups = api({
  key: 30_004,
  name: 'ExportGroups',
  versions: [0, 0],
  flexible: 0,
  request: { index: int32 },
  response: {
    errorCode: int16,
    errorMessage: string.nullable.or(null),
    /** As in machines/groups/image.ts. */
    image: bytes,
  },
})
