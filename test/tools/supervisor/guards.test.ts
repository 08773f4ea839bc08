// @needs linux
// @slow starts brokers in processes of their own, and needs Linux
/** What keeps a host from losing data, from admitting strangers, and from overrunning its memory. */
import { cpSync, existsSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import t, { type Test } from 'tap'
import { newDirectory } from '../../support/directory.ts'
import { HostProcess } from '../../support/host-process.ts'
import { until } from '../../support/until.ts'
import { whole } from '../../support/whole.ts'
import { commandsFor, lograft } from '../cli/executable.ts'
import { fillTopic, readAll, startHost } from './fixture.ts'

const timeout = 300_000
t.setTimeout(timeout)
const options = { timeout, skip: process.platform !== 'linux' && 'platform: reads /proc' }

const flagsOf = (dataDir: string, count: number) => [
  '--brokers',
  count,
  '--data-dir',
  dataDir,
  '--port',
  0,
  '--no-http',
]

/** The last line of a start that must fail. */
async function refusal(t: Test, ...flags: (string | number)[]): Promise<string | undefined> {
  const host = startHost(t, ...flags)
  return await host.ready().then(
    () => 'it has started',
    () => host.closed.then(() => host.lines.at(-1)),
  )
}

t.test('a host with records on its second broker', options, async (t) => {
  const copyOf = (directory: string): string => {
    const copy = newDirectory(t)
    cpSync(directory, copy, { recursive: true })
    return copy
  }
  const dataDir = newDirectory(t)
  let host = startHost(t, ...flagsOf(dataDir, 1))
  await host.ready()
  await host.stop()
  const olderCopy = copyOf(dataDir)
  host = startHost(t, ...flagsOf(dataDir, 2))
  await fillTopic((await host.ready()).bootstrap, 'orders', 2)
  await host.stop()

  await t.test('does not give them up when its first broker is an older copy', async (t) => {
    cpSync(`${dataDir}/brokers`, `${olderCopy}/brokers`, { recursive: true })
    t.match(
      await refusal(t, ...flagsOf(olderCopy, 1)),
      /partitions in brokers\/1001, which the cluster does not know/,
    )
    t.ok(existsSync(`${olderCopy}/brokers/1001`))
  })

  await t.test('refuses a broker of a different cluster', async (t) => {
    const mixed = copyOf(dataDir)
    const path = `${mixed}/brokers/1001/identity.json`
    writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, 'utf8')), clusterId: 'other' }))
    t.match(await refusal(t, ...flagsOf(mixed, 1)), /brokers\/1001 belongs to cluster other, and /)
  })

  await t.test('founds no new cluster when the files of its only controller are lost', async (t) => {
    const rest = newDirectory(t)
    cpSync(`${dataDir}/brokers`, `${rest}/brokers`, { recursive: true })
    const flags = [...flagsOf(rest, 1), '--voters', '1@127.0.0.1:9093', '--peer-port', 0]
    t.match(await refusal(t, ...flags), /holds further brokers but no identity.json of the first/)
  })

  await t.test(
    'keeps its peer port behind a secret when it is recovered and shrinks to one broker',
    async (t) => {
      t.match(await lograft(['cluster', 'recover', dataDir, '--yes']), { code: 0 })
      host = startHost(t, ...flagsOf(dataDir, 2))
      await commandsFor((await host.ready()).bootstrap).run('cluster', 'decommission', '1001')
      await until('it has left', () => host.events('host.broker.removed').length === 1)
      await host.stop()
      rmSync(`${dataDir}/brokers/secret`)
      host = startHost(t, ...flagsOf(dataDir, 1))
      const { bootstrap, brokers } = await host.ready()
      t.match(brokers, whole([{ nodeId: 1, peer: /^127\.0\.0\.1:/ }]))
      t.ok(existsSync(`${dataDir}/brokers/secret`))
      t.strictSame(await readAll(bootstrap, 'orders'), ['0', '1'])
    },
  )
})

t.test('a host of two brokers with 512 MiB', options, async (t) => {
  const dataDir = newDirectory(t)
  const exposed = 'x'.repeat(64)
  writeFileSync(`${dataDir}/exposed`, exposed, { mode: 0o644 })
  cpSync(`${dataDir}/exposed`, `${dataDir}/brokers/secret`)
  const flags = [...flagsOf(dataDir, 2), '--set', 'lograft.peer.secret.mode=allow']
  const host = new HostProcess(flags, undefined, {
    NODE_OPTIONS: '--import=data:text/javascript,process.constrainedMemory=()=>2**29',
  })
  t.teardown(() => host.stop('SIGKILL'))
  const { brokers = [] } = await host.ready()
  const [first, second] = brokers
  if (first === undefined || second === undefined) throw new Error('a broker is missing')

  await t.test(
    'gives each half of the memory: half of that as heap, and an eighth for a request',
    async (t) => {
      for (const { nodeId, pid, bootstrap } of brokers) {
        t.match(readFileSync(`/proc/${pid}/cmdline`, 'utf8'), '\0--max-old-space-size=128\0')
        const socket = connect(Number(bootstrap.split(':')[1]), '127.0.0.1').on('error', () => {})
        socket.end(Buffer.from('7fffffff', 'hex'))
        const refused = () =>
          host.lines.find((line) => line.includes(`"node":${nodeId},`) && /at most/.test(line))
        await until('the request is refused', () => refused() !== undefined)
        t.match(refused(), `at most ${32 * 2 ** 20} are accepted`)
      }
    },
  )

  await t.test('replaces a secret that others could read', async (t) => {
    t.not(readFileSync(`${dataDir}/brokers/secret`, 'utf8'), exposed)
    t.equal(statSync(`${dataDir}/brokers/secret`).mode & 0o777, 0o600)
  })

  await t.test('admits no broker without the secret, whatever its mode', async (t) => {
    const stranger = startHost(
      t,
      ...flagsOf(newDirectory(t), 1),
      '--node-id',
      7,
      '--peer-port',
      0,
      '--join',
      first.peer,
    )
    const refused = () => stranger.lines.find((line) => /secret/.test(line))
    let hasJoined = false
    stranger.ready().then(
      () => (hasJoined = true),
      () => {},
    )
    await until('it is refused', () => hasJoined || refused() !== undefined, 90_000)
    t.notOk(hasJoined)
    t.match(refused(), /lograft\.peer\.secret\.file/)
  })

  await t.test('keeps a second supervisor out while its first broker is down', async (t) => {
    process.kill(host.pid, 'SIGSTOP')
    process.kill(first.pid, 'SIGKILL')
    await until('it has ended', () => readFileSync(`/proc/${first.pid}/stat`, 'utf8').includes(') Z '))
    t.match(await refusal(t, ...flagsOf(dataDir, 1)), /is in use by another broker process/)
    t.ok(existsSync(`${dataDir}/brokers/${second.nodeId}`))
  })
})
