import assert from 'node:assert/strict'
import crypto, {
  getRandomValues,
  randomBytes,
  randomFill,
  randomFillSync,
  randomInt,
  subtle,
} from 'node:crypto'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { inspect, promisify } from 'node:util'
import zlib from 'node:zlib'
import t from 'tap'
import { simulate } from '../../../src/testkit/simulate/testing.ts'
import { quiet, replayed } from './failures.ts'

const savedBytes = promisify(randomBytes)

t.test('random bytes follow the seed, and are real outside a scenario', async (t) => {
  const draw = async () => [
    randomBytes(16),
    await savedBytes(16),
    randomFillSync(new Uint32Array(4)),
    await promisify(randomFill)(Buffer.alloc(16)),
    getRandomValues(new BigUint64Array(2)),
    globalThis.crypto.getRandomValues(new Uint8Array(16)),
    randomInt(2 ** 47),
  ]
  const runs = [await replayed(draw), await draw(), (await simulate({ ...quiet, seed: 2 }, draw)).value]
  await replayed(draw)
  const all = [...runs, await draw()].flat().map((value) => inspect(value))
  t.equal(new Set(all).size, all.length)
})

t.test('the random functions keep their ranges and their errors', async () => {
  await replayed(() => {
    assert.deepEqual([...randomFillSync(new Uint32Array(4), 1, 2)].map(Boolean), [false, true, true, false])
    assert.deepEqual(new Set(Array.from({ length: 50 }, () => randomInt(-1, 2))), new Set([-1, 0, 1]))
    assert.throws(() => randomBytes(-1, () => {}), { code: 'ERR_OUT_OF_RANGE' })
    assert.throws(() => randomInt(2, 1), { code: 'ERR_OUT_OF_RANGE' })
    assert.throws(() => getRandomValues(new Uint8Array(65_537)), { name: 'QuotaExceededError' })
  })
})

t.test('hashing and compression give the results and errors that they give outside', async (t) => {
  const data = randomBytes(100_000)
  const compute = async () => {
    const key = await subtle.importKey('raw', data, { name: 'HMAC', hash: 'SHA-256' }, false, ['sign'])
    const { publicKey, privateKey } = await promisify(crypto.generateKeyPair)('ed25519', {})
    const signature = await promisify(crypto.sign)(null, data, privateKey)
    const streamed = Readable.from([data, data]).pipe(zlib.createGzip()).pipe(zlib.createGunzip())
    return [
      await promisify(crypto.pbkdf2)('password', 'salt', 10, 16, 'sha256'),
      await promisify(crypto.scrypt)('password', 'salt', 16),
      Buffer.from(await promisify(crypto.hkdf)('sha256', 'key', 'salt', 'info', 16)),
      await promisify(crypto.verify)(null, data, publicKey, signature),
      Buffer.from(await subtle.digest('SHA-256', data)),
      Buffer.from(await subtle.sign('HMAC', key, data)),
      await subtle.digest('SHA-0', data).catch(String),
      (await buffer(streamed)).equals(Buffer.concat([data, data])),
      await promisify(zlib.brotliCompress)('order'),
      await promisify(zlib.gunzip)('not gzip').catch(String),
      await promisify(zlib.gunzip)(zlib.gzipSync(data).subarray(0, 50_000)).catch(String),
    ]
  }
  t.strictSame(await replayed(compute), await compute())
})

t.test('a computation does not call back into an instance that has crashed', async (t) => {
  const calls = await replayed(async ({ start, sleep }) => {
    const called: string[] = []
    const begin = (name: string) =>
      start(name, () => {
        zlib.gzip('a', () => called.push(name))
        crypto.pbkdf2('a', 'b', 1, 8, 'sha1', () => called.push(name))
        void subtle.digest('SHA-1', Buffer.of(1)).then(() => called.push(name))
      })
    const [crashing] = [await begin('a'), await begin('b')]
    crashing.crash()
    await sleep(10)
    return called
  })
  t.strictSame(calls, ['b', 'b', 'b'])
})
