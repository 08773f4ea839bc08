/** DescribeSnapshots and AlterSnapshots: the series of a partition's snapshots. */
import { Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import { AlterSnapshots, snapshotActions } from '../../protocol/apis/alter-snapshots.ts'
import { DescribeSnapshots } from '../../protocol/apis/describe-snapshots.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { isSnapshotName, nameRule } from '../../protocol/snapshot-series.ts'
import { handler } from '../handler.ts'
import { catchRefused, noError } from '../request-parts.ts'
import { alterSnapshotsAccess, describeSnapshotsAccess } from './access.ts'
import { findCompanion } from './discard-snapshot.ts'

type AlterRequest = RequestOf<typeof AlterSnapshots>

/** The catalog stores fingerprints and upload ids, and has to fit into one record. */
const idBytesMax = 64

export const describeSnapshotsHandler = handler(
  DescribeSnapshots,
  describeSnapshotsAccess,
  (request, { broker }) =>
    catchRefused(
      async () => {
        return { ...noError, ...(await broker.snapshots.describe(findCompanion(broker, request))) }
      },
      (error) => ({ ...error, indexedVersion: -1, series: [], retired: [], stalled: [] }),
    ),
  { ordering: 'pipelined' },
)

export const alterSnapshotsHandler = handler(
  AlterSnapshots,
  alterSnapshotsAccess,
  (request, { broker }) =>
    catchRefused(
      () => alter(request, broker).then(() => noError),
      (error) => error,
    ),
  { ordering: 'pipelined' },
)

async function alter(request: AlterRequest, broker: Broker): Promise<void> {
  checkFields(request)
  const partition = findCompanion(broker, request)
  switch (request.action) {
    case snapshotActions.hold:
      return await broker.snapshots.hold(partition, request, 'none')
    case snapshotActions.open:
      return await broker.snapshots.hold(partition, request, 'begun')
    case snapshotActions.renew:
      return await broker.snapshots.hold(partition, request, 'continued')
    case snapshotActions.save:
    case snapshotActions.replace:
      return await broker.snapshots.save(partition, {
        ...request,
        replaces: request.action === snapshotActions.replace,
      })
    case snapshotActions.retire:
      return await broker.snapshots.retire(partition, request)
    default:
      throw new Refused('INVALID_REQUEST', `there is no action ${request.action}`)
  }
}

function checkFields({ action, name, version, fingerprint, upload }: AlterRequest): void {
  if (!isSnapshotName(name))
    throw new Refused('INVALID_REQUEST', `the name of a snapshot must have ${nameRule}`)
  if (version < (action === snapshotActions.retire ? -1 : 0))
    throw new Refused('INVALID_REQUEST', 'the version of a snapshot must not be negative')
  if ([fingerprint, upload.uploadId].some((id) => Buffer.byteLength(id) > idBytesMax))
    throw new Refused('INVALID_REQUEST', `a fingerprint or an upload id may have ${idBytesMax} bytes`)
}
