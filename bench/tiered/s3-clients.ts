/**
 * Compares lograft's S3 client with that of the AWS SDK: five pairs of processes in alternating order, against a
 * server on loopback. With the arguments CLIENT and ENDPOINT, it is one of those processes.
 */
import { execFileSync } from 'node:child_process'
import { Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { fileURLToPath } from 'node:url'
import { sizeOf } from '../../src/base/bytes.ts'
import { nodeWorld } from '../../src/io/node-world.ts'
import type { ObjectStore } from '../../src/io/object-store.ts'
import { Workers } from '../../src/io/workers.ts'
import { contentMd5 } from '../../src/remote/stores/s3/md5.ts'

type Store = Pick<ObjectStore, 'put' | 'get'>
type Figures = Record<string, number>

const mebibyte = 1024 * 1024
const pairs = 5
const world = nodeWorld()

async function openOurs(endpoint: string): Promise<Store> {
  return (await import('../../src/remote/stores/s3/open-s3.ts')).openS3Store(world, 's3://bench', endpoint)
}

/** Sends the same requests as ours: with Content-MD5, and without the SDK's own checksums. */
async function openSdk(endpoint: string): Promise<Store> {
  const { S3 } = await import('@aws-sdk/client-s3')
  const workers = new Workers(world)
  const client = new S3({
    endpoint,
    region: 'us-east-1',
    forcePathStyle: true,
    maxAttempts: 1,
    cacheMiddleware: true,
    expectContinueHeader: false,
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
  })
  return {
    async put(Key, content) {
      const ContentLength = sizeOf(content)
      const ContentMD5 = (await contentMd5(workers, content, ContentLength)) ?? ''
      await client.putObject({
        Bucket: 'bench',
        Key,
        Body: Readable.from(content),
        ContentLength,
        ContentMD5,
      })
    },
    async get(Key, into, position) {
      const Range = `bytes=${position}-${position + into.length - 1}`
      const body = (await client.getObject({ Bucket: 'bench', Key, Range })).Body as Readable
      let filled = 0
      body.on('data', (chunk: Buffer) => {
        filled += chunk.copy(into, filled)
      })
      await finished(body)
      return filled
    },
  }
}

function residentBytes(): number {
  globalThis.gc?.()
  return process.memoryUsage.rss()
}

async function cpuSecondsPerGb(calls: number, bytes: number, call: () => Promise<unknown>): Promise<number> {
  for (let warmUp = 0; warmUp < calls / 2; warmUp++) await call()
  const before = process.cpuUsage()
  for (let done = 0; done < calls; done++) await call()
  const { user, system } = process.cpuUsage(before)
  return ((user + system) * 1000) / (calls * bytes)
}

async function measure(open: () => Promise<Store>): Promise<Figures> {
  // The cost of collecting the buffers of downloads depends on the size of the heap.
  await import('../../src/testkit/embedded/embedded.ts')
  await import('../../src/remote/remote-tier.ts')
  const bytesBefore = residentBytes()
  const cpuBefore = process.cpuUsage()
  const store = await open()
  await store.put('object', [Buffer.alloc(1)])
  const { user, system } = process.cpuUsage(cpuBefore)
  const addedBytes = residentBytes() - bytesBefore
  const content = Array<Buffer>(64).fill(Buffer.alloc(mebibyte, 1))
  const download = (calls: number, into: Buffer) =>
    cpuSecondsPerGb(calls, into.length, () => store.get('object', into, 0))
  return {
    'load, CPU ms': (user + system) / 1000,
    'load, resident MB': addedBytes / 1e6,
    'put 64 MiB, CPU s/GB': await cpuSecondsPerGb(4, sizeOf(content), () => store.put('object', content)),
    'get 256 KiB, CPU s/GB': await download(2000, Buffer.alloc(mebibyte / 4)),
    'get 4 MiB, CPU s/GB': await download(250, Buffer.alloc(4 * mebibyte)),
  }
}

async function compare(): Promise<void> {
  const { nextLine, spawnServer, stop } = await import('../../test/support/processes.ts')
  const { isolatedAwsEnv } = await import('../../test/support/s3-servers.ts')
  const programOf = (name: string) => fileURLToPath(new URL(`./${name}.ts`, import.meta.url))
  const server = spawnServer([process.execPath, programOf('memory-s3')])
  const endpoint = await nextLine(server, /^http/, 60_000)
  if (endpoint === null) throw new Error('the S3 server ended before it was ready')
  const env = { ...isolatedAwsEnv, AWS_ACCESS_KEY_ID: 'bench', AWS_SECRET_ACCESS_KEY: 'bench' }
  const samples = new Map<string, number[]>()
  for (let pair = 0; pair < pairs; pair++) {
    for (const client of pair % 2 === 0 ? ['lograft', 'sdk'] : ['sdk', 'lograft']) {
      const args = ['--expose-gc', '--no-warnings', programOf('s3-clients'), client, endpoint]
      const figures = JSON.parse(execFileSync(process.execPath, args, { env, encoding: 'utf8' })) as Figures
      for (const [name, value] of Object.entries(figures))
        samples.set(`${name}, ${client}`, [...(samples.get(`${name}, ${client}`) ?? []), value])
    }
  }
  await stop(server.child)
  for (const [name, values] of samples) {
    const sorted = values.toSorted((a, b) => a - b).map((value) => value.toFixed(1))
    process.stdout.write(`${name}: ${sorted[pairs >> 1]} (${sorted[0]}-${sorted.at(-1)})\n`)
  }
}

const [client, endpoint] = process.argv.slice(2)
if (endpoint === undefined) await compare()
else {
  const figures = await measure(() => (client === 'sdk' ? openSdk : openOurs)(endpoint))
  // The thread for checksums would keep the process alive.
  process.stdout.write(JSON.stringify(figures), () => process.exit())
}
