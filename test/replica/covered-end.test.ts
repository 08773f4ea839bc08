import t from 'tap'
import { encodeManifestState } from '../../src/log/state/manifest-format.ts'
import type { InstallRequest } from '../../src/raft/message.ts'
import { coveredEnd } from '../../src/replica/image-transfer.ts'

const install: InstallRequest = {
  ...{ type: 'installRequest', epoch: 9, position: 103, positionEpoch: 9, offset: 100, start: 100 },
  ...{ size: 0, crc: 0, at: 0, chunk: Buffer.alloc(0) },
  membership: { voters: [1, 2, 3], outgoing: [], revision: 0, position: -1 },
}

function tiered(start: number): InstallRequest {
  const sizes = { bytes: 1, objectBytes: 1, lastAppendMs: 0, maxTimestamp: 0 }
  const entries = [{ kind: 'records', key: 'k', baseOffset: 0, endOffset: 100, ...sizes } as const]
  const epochs = [
    { epoch: 1, offset: 0 },
    { epoch: 9, offset: 40 },
  ]
  const manifest = encodeManifestState({
    start,
    entries,
    epochs,
    revision: 3,
    localStart: 100,
    ownedEpoch: 1,
  })
  return { ...install, manifest }
}

t.test('an installation covers deleted offsets, and uploaded ones only up to the next epoch', async (t) => {
  t.equal(coveredEnd(install, 1), 100)
  t.equal(coveredEnd(tiered(0), 1), 40, 'the store has other records from there on')
  t.equal(coveredEnd(tiered(60), 1), 60, 'unless they are deleted')
  t.equal(coveredEnd(tiered(0), 9), 100)
})
