// @slow runs brokers and commands as processes
/** LOGRAFT_BACKUP_MB sets the size of the backup. */
import { spawn } from 'node:child_process'
import { createHash, type Hash, randomBytes } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { Client } from '../../../client/client.ts'
import { environment } from '../../support/processes.ts'
import { until } from '../../support/until.ts'
import { executable, jsonLines, lograft, outcomeOf } from '../cli/executable.ts'
import { filled, Processes } from '../recovery/processes.ts'

const sizeBytes = Number(process.env.LOGRAFT_BACKUP_MB ?? 100) * 1e6
const memoryMiBMax = 400
const topic = 'bulk'
const partitions = [0, 1, 2, 3, 4, 5]
const valueBytes = 50_000
const timeout = 300_000 + sizeBytes / 1000
t.setTimeout(4 * timeout)

const cluster = await new Processes(3).launch(t)
const path = join(cluster.directory, 'backups')
const noise = randomBytes(2 * valueBytes)
let sent = 0

const reportMemory = `data:text/javascript,process.on('exit',()=>console.error('rss',process.resourceUsage().maxRSS))`

function startBackup(...words: string[]) {
  const args = ['--import', reportMemory, executable, 'backup', ...words, '--json']
  return spawn(process.execPath, args, { env: environment() })
}

/** Runs a command that has to succeed within the bound on memory. */
async function backup(test: Test, ...words: string[]) {
  const startMs = performance.now()
  const outcome = await outcomeOf(startBackup(...words))
  if (outcome.code !== 0) throw new Error(outcome.stderr)
  const memoryMiB = Math.round(Number(/^rss (\d+)/m.exec(outcome.stderr)?.[1]) / 1024)
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1)
  test.ok(memoryMiB < memoryMiBMax, `${words[0]} took ${memoryMiB} MiB`)
  test.comment(`${words[0]}: ${seconds} s, ${memoryMiB} MiB, ${outcome.stdout.trim()}`)
  return jsonLines(outcome)[0] as { sizeBytes: number; copiedBytes: number; placementFile: string }
}

async function produce(client: Client, isDone: () => boolean, recordsInFlight: number): Promise<void> {
  const producer = client.producer()
  const sendOne = () => {
    const from = ++sent % valueBytes
    const value = noise.subarray(from, from + valueBytes)
    return producer.send({ topic, partition: sent % partitions.length, key: `${sent}`, value })
  }
  while (!isDone()) await Promise.all(Array.from({ length: recordsInFlight }, sendOne))
}

/** For each partition the number of records, and a hash of them with their offsets. */
function digestsOf(brokers: Processes, ends?: readonly number[]) {
  return brokers.withClient(async (client) => {
    const found = partitions.map(() => ({ count: 0, hash: createHash('sha256') }))
    for await (const record of client.consumer({ topics: [topic], from: 'beginning', stopAtEnd: true })) {
      const { partition, offset, timestamp, key, value } = record
      if (offset >= (ends?.[partition] ?? Infinity)) continue
      const entry = found[partition] as { count: number; hash: Hash }
      entry.count++
      entry.hash.update(`${offset} ${timestamp} ${key}`).update(value ?? '')
    }
    return found.map(({ count, hash }) => ({ count, digest: hash.digest('hex') }))
  })
}

function objects(): string[] {
  const directory = join(path, 'objects')
  const names = existsSync(directory) ? readdirSync(directory, { recursive: true, encoding: 'utf8' }) : []
  return names.filter((name) => /[0-9a-f]{64}$/.test(name)).map((name) => join(directory, name))
}
const storedBytes = (): number =>
  objects().reduce((sum, file) => sum + (statSync(file, { throwIfNoEntry: false })?.size ?? 0), 0)
const create = () => ['create', path, '--bootstrap', cluster.bootstrap]
const waitMs = 60_000 + sizeBytes / 5000

let firstBytes = 0
let sentBeforeBackup = 0

await t.test('a backup under load outlasts a killed broker', { timeout }, async (t) => {
  await cluster.fill()
  await cluster.withClient(async (client) => {
    await client.admin().createTopics([{ name: topic, partitions: partitions.length, replicationFactor: 3 }])
    await produce(client, () => sent * valueBytes >= sizeBytes, 100)
    sentBeforeBackup = sent
    const load = { isDone: false }
    const producing = produce(client, () => load.isDone || sent > 1.25 * sentBeforeBackup, 1)
    const creating = backup(t, ...create())
    await until('the backup is under way', () => storedBytes() > sizeBytes / 10, waitMs)
    await cluster.kill(2)
    t.notOk(existsSync(join(path, 'manifests')), 'the broker was killed before the backup was complete')
    firstBytes = (await creating).sizeBytes
    load.isDone = true
    await producing
  })
  t.ok(firstBytes >= sizeBytes)
})

await t.test('a second backup copies only what is new', { timeout }, async (t) => {
  const before = sent
  await cluster.withClient((client) => produce(client, () => sent >= before + 20, 20))
  const stored = storedBytes()
  const second = await backup(t, ...create())
  const newBytes = second.sizeBytes - firstBytes
  t.ok(newBytes >= 20 * valueBytes)
  t.ok(Math.abs(second.copiedBytes - newBytes) < 10_000)
  t.ok(Math.abs(storedBytes() - stored - newBytes) < 10_000)
  await backup(t, 'verify', path, '--all')
})

await t.test(
  'a killed restore is completed, has equal records and offsets, and grows to three brokers',
  { timeout },
  async (t) => {
    const restored = await new Processes(0).launch(t)
    const first = restored.add(1, { voters: restored.votersOf([1, 2, 3]) })
    const restore = [
      'restore',
      path,
      '--backup',
      '1',
      '--data-dir',
      first.dataDir,
      '--voters',
      restored.votersOf([1, 2, 3]),
    ]
    const killed = startBackup(...restore)
    const exited = outcomeOf(killed)
    const logs = join(first.dataDir, 'partitions')
    await until('the restore is under way', () => existsSync(logs) && readdirSync(logs).length > 4, waitMs)
    killed.kill('SIGKILL')
    await exited
    await t.rejects(restored.start(1), /restore into .* is incomplete/)
    const { placementFile } = await backup(t, ...restore)

    await restored.start(1)
    const digests = await digestsOf(restored)
    const counts = digests.map(({ count }) => count)
    t.ok(counts.reduce((sum, count) => sum + count) >= sentBeforeBackup)
    t.strictSame(digests, await digestsOf(cluster, counts))
    await cluster.kill(1, 3)
    for (const id of [1, 2, 3]) rmSync(cluster.node(id).dataDir, { recursive: true })

    for (const id of [2, 3]) restored.add(id, { voters: restored.votersOf([1, 2, 3]) })
    await restored.start(2, 3)
    const reassigned = await lograft([
      'cluster',
      'reassign',
      '--file',
      placementFile,
      '--bootstrap',
      restored.bootstrap,
    ])
    t.equal(reassigned.code, 0, reassigned.stderr)
    await restored.untilInSync(3, waitMs)
    await restored.kill(1)
    t.strictSame(await digestsOf(restored), digests)
    t.strictSame(await restored.contents(), { ...filled, transactionalIds: [] })
    await restored.withClient((client) =>
      client.admin().createTopics([{ name: 'without-the-first', replicationFactor: 2 }]),
    )
  },
)

await t.test('a damaged backup is refused', { timeout }, async (t) => {
  const [file = ''] = objects().sort((a, b) => statSync(b).size - statSync(a).size)
  const bytes = readFileSync(file)
  bytes.writeUInt8(bytes.readUInt8(1000) ^ 1, 1000)
  writeFileSync(file, bytes)
  const dataDir = join(cluster.directory, 'refused')
  t.match(await lograft(['backup', 'verify', path]), {
    code: 1,
    stdout: new RegExp(`DAMAGED\n  ${file} is damaged`),
  })
  t.match(await lograft(['backup', 'restore', path, '--data-dir', dataDir]), {
    code: 1,
    stderr: /backup 2 is damaged/,
  })
  t.notOk(existsSync(dataDir))
})
