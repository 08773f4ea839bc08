/** `save` stores the bytes that it was given, whatever the application does with its memory afterwards. */
import t from 'tap'
import { carts, contentOf, logStart, withCarts } from './carts.ts'

t.test('an iterable may yield the same buffer again', async (t) => {
  const client = await withCarts(t)
  const letters = [...'abcdefghijklmnopqrst']
  function* pieces() {
    const buffer = Buffer.alloc(65_536)
    for (const letter of letters) yield buffer.fill(letter)
  }
  await client.snapshots.save({ ...carts, offset: 1, content: pieces() })
  t.ok((await contentOf(client)) === letters.map((letter) => letter.repeat(65_536)).join(''))
})

t.test('buffers and options may be changed as soon as save has been called', async (t) => {
  const client = await withCarts(t)
  for (const [offset, isList] of [
    [2, false],
    [3, true],
  ] as const) {
    const state = new Uint8Array(1_200_000).fill(0x61)
    const content = isList ? [state.subarray(0, 700_000), state.subarray(700_000)] : state
    const wanted = { ...carts, offset: Number(offset), content }
    const saved = client.snapshots.save(wanted)
    state.fill(0x62)
    wanted.offset = 9
    t.match(await saved, { offset })
    t.equal(await logStart(client), offset)
    t.ok((await contentOf(client)) === 'a'.repeat(1_200_000))
  }
})

t.test('text may be split inside a surrogate pair', async (t) => {
  const client = await withCarts(t)
  const state = 'a🛒b🛒'
  await client.snapshots.save({ ...carts, offset: 1, content: state.split('') })
  t.equal(await contentOf(client), state)
})
