/** The simulation excuses a hole only if an intact copy is left, and the manual says that it cannot be used. */
import t from 'tap'
import { type Copy, copyOf, flip, placeOf } from '../../log/damage/replicas.ts'
import { append, Bench, directory, startEpoch } from '../../log/fixture.ts'
import { Media } from './media.ts'
import { whyNoCopyIsUsable } from './unusable-copies.ts'

const lastByteOfOffset = 7
const magicAt = 16

/** Judges a replica that lacks one offset, and a peer that was set aside after `damage`. */
async function judge(damage: (peer: Copy) => void, lacked = 2) {
  const log = await new Bench().open()
  startEpoch(log)
  for (let n = 0; n < 5; n++) append(log)
  const [own, peer] = [await copyOf(log), await copyOf(log)]
  flip(own, lacked)
  damage(peer)
  return whyNoCopyIsUsable(
    [own, peer].map(({ bench: { disk } }) => ({
      disk,
      directory,
      isKept: disk === peer.bench.disk,
      intact: new Media().intactBatches(disk, directory),
    })),
  )
}

t.test('a lone batch that no header confirms excuses the hole', async (t) => {
  const reason = await judge((peer) => {
    flip(peer, 3)
    flip(peer, 3, lastByteOfOffset, 7)
    flip(peer, 1)
  })
  t.equal(reason, 'a lone batch')
})

t.test('a lone last batch excuses a hole at the end of the log', async (t) => {
  t.equal(await judge((peer) => flip(peer, 3), 4), 'a lone batch')
  t.equal(await judge(() => {}, 4), null)
})

t.test('the last intact batches excuse the hole if no header before or after them is theirs', async (t) => {
  const damageLast = (peer: Copy) => {
    const { path, position } = placeOf(peer, 4)
    peer.bench.disk.damage(path, (bytes) => bytes.fill(0, position, position + magicAt + 1))
  }
  const reason = await judge((peer) => {
    flip(peer, 1)
    damageLast(peer)
  })
  t.equal(reason, 'a last run between damage')
  t.equal(await judge(damageLast), null)
})

t.test('a copy that a neighbor confirms does not excuse the hole', async (t) => {
  t.equal(await judge(() => {}), null)
  t.equal(await judge((peer) => flip(peer, 3, lastByteOfOffset, 7)), null)
  t.equal(await judge((peer) => [3, 1].map((offset) => flip(peer, offset))), null)
})

t.test('the loss of the last copy is not excused', async (t) => {
  t.equal(await judge((peer) => flip(peer, 2)), null)
})
