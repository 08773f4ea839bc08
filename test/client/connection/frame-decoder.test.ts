/** Frames in a stream of bytes. */
import t from 'tap'
import { ClientFrameDecoder } from '../../../client/connection/frame-decoder.ts'

t.test('frames are decoded however the stream is split', async (t) => {
  const frame = (text: string): Buffer => {
    const bytes = Buffer.alloc(4 + text.length)
    bytes.writeInt32BE(text.length)
    bytes.write(text, 4)
    return bytes
  }
  const stream = Buffer.concat([frame('one'), frame(''), frame('three'), frame('x'.repeat(100))])
  for (let size = 1; size <= stream.length; size++) {
    const frames = new ClientFrameDecoder(1000)
    const got: string[] = []
    for (let at = 0; at < stream.length; at += size) {
      frames.decode(stream.subarray(at, at + size), (bytes) => got.push(bytes.toString()))
    }
    t.same(got, ['one', '', 'three', 'x'.repeat(100)])
    t.equal(frames.partialBytes, 0)
  }
  t.throws(() => new ClientFrameDecoder(99).decode(stream, () => {}), { message: 'a frame of 100 bytes' })
  t.throws(() => new ClientFrameDecoder(99).decode(Buffer.alloc(4, 0xff), () => {}), {
    message: 'a frame of -1 bytes',
  })
})
