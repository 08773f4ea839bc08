/** A leader sends images of its machine to followers that lack trimmed entries. */
import t from 'tap'
import { diskFault } from '../../src/base/errors.ts'
import type { Log } from '../../src/log/log.ts'
import { ImageSender } from '../../src/replica/image-transfer.ts'

t.test('a leader without free descriptors sends its image later, and does not fail', async (t) => {
  const senderOf = (code: string): ImageSender => {
    const newest = (): never => {
      throw diskFault('list /data', Object.assign(new Error(code), { code }))
    }
    const membership = { voters: [1, 2], observers: [] }
    return new ImageSender({ images: { newest } } as unknown as Log, { position: 0, membership } as never)
  }
  const request = { to: 2, epoch: 1, position: -1, received: 0 }
  t.equal(senderOf('EMFILE').chunk(request, 1000, true), null)
  t.throws(() => senderOf('EIO').chunk(request, 1000, true), { message: /EIO/ })
})
