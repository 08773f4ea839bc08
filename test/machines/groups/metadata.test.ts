import t from 'tap'
import { metadataBytes, splitMetadata, topicCount } from '../../../src/machines/groups/metadata.ts'
import { encodeSubscription } from '../../../src/protocol/consumer-protocol.ts'
import fc from '../../support/fast-check.ts'

t.test('subscriptions to the same topics have the same first part', async (t) => {
  const topics = ['a', 'größe']
  const one = splitMetadata(encodeSubscription({ topics, generationId: 1 }, 3))
  const other = splitMetadata(encodeSubscription({ topics, userData: Buffer.of(255) }, 3))
  t.strictSame([one.topics === other.topics, one.rest === other.rest, topicCount(one)], [true, false, 2])
})

t.test('any bytes are passed on unchanged', async (t) => {
  const bytes = fc.array(fc.oneof(fc.constantFrom(0, 0, 1), fc.nat(255)), { maxLength: 24, size: 'max' })
  const isKept = (buffer: Buffer) => metadataBytes(splitMetadata(buffer)).equals(buffer)
  await t.resolves(
    fc.assert(
      fc.property(
        bytes.map((all) => Buffer.from(all)),
        isKept,
      ),
      { numRuns: 1000 },
    ),
  )
})
