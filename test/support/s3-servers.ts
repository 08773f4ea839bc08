/** Real S3 servers on loopback, each with one bucket and one key. */
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import aws4 from 'aws4'
import { notInstalled, toolsDirectory } from '../install/cache.ts'
import { freePorts } from './ports.ts'
import type { Owner } from './process-cluster.ts'
import { hasExited, type Server, spawnServer, stop } from './processes.ts'
import { until } from './until.ts'

export interface S3Server {
  readonly endpoint: string
  readonly bucket: string
  /** The variables with which a process uses the server, and no other source of credentials. */
  readonly env: Readonly<Record<string, string>>
  /** Kills the server. `start` brings it back with its objects. */
  kill(): Promise<void>
  start(): Promise<void>
}

const programOf = (name: string): string => join(toolsDirectory, 'stores', 'bin', name)
const bucket = 'lograft'
const host = '127.0.0.1'

export const s3ServersSkip = existsSync(programOf('weed')) ? false : notInstalled('SeaweedFS and Garage')

/** Keeps a process away from the user's AWS files and proxy, and from the instance metadata service. */
export const isolatedAwsEnv = {
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_CONFIG_FILE: '/nonexistent/config',
  AWS_SHARED_CREDENTIALS_FILE: '/nonexistent/credentials',
  AWS_CA_BUNDLE: '',
  AWS_PROFILE: '',
  AWS_SESSION_TOKEN: '',
  no_proxy: '*',
}

export async function startSeaweedFs(owner: Owner): Promise<S3Server> {
  const server = new ServerProcess(owner)
  const { directory, keys } = server
  const ports = await freePorts(8)
  const identity = {
    name: 'lograft',
    credentials: [{ accessKey: keys.accessKeyId, secretKey: keys.secretAccessKey }],
    actions: ['Admin', 'Read', 'Write', 'List'],
  }
  writeFileSync(join(directory, 's3.json'), JSON.stringify({ identities: [identity] }))
  const command = [
    ...[programOf('weed'), 'server', '-s3', `-dir=${directory}`, `-ip=${host}`, `-ip.bind=${host}`],
    ...['s3', 'master', 'volume', 'filer'].flatMap((part, at) => [
      `-${part}.port=${ports[2 * at]}`,
      `-${part}.port.grpc=${ports[2 * at + 1]}`,
    ]),
    ...['-master.telemetry=false', '-s3.port.iceberg=0', `-s3.config=${directory}/s3.json`],
    ...[`-s3.localSocket=${directory}/s3.sock`, `-filer.localSocket=${directory}/filer.sock`],
    ...['-master.electionTimeout=1s', '-master.heartbeatInterval=100ms', '-master.volumeSizeLimitMB=1024'],
    ...['-volume.max=32', '-volume.minFreeSpace=100MiB'],
  ]
  const port = ports[0] ?? 0
  // The bucket can be created before the volumes accept objects.
  const isReady = async (): Promise<boolean> => {
    await server.accepts(port, 'PUT', '')
    return (
      (await server.accepts(port, 'PUT', '/ready', randomBytes(2048).toString('hex'))) &&
      server.accepts(port, 'DELETE', '/ready')
    )
  }
  return await server.launch(command, port, isReady)
}

export async function startGarage(owner: Owner): Promise<S3Server> {
  const server = new ServerProcess(owner, 'garage')
  const { directory, keys } = server
  const [port = 0, rpcPort] = await freePorts(2)
  const config = join(directory, 'garage.toml')
  writeFileSync(
    config,
    `metadata_dir = "${directory}/meta"
data_dir = "${directory}/data"
db_engine = "sqlite"
replication_factor = 1
compression_level = "none"
rpc_bind_addr = "${host}:${rpcPort}"
rpc_public_addr = "${host}:${rpcPort}"
rpc_secret = "${randomBytes(32).toString('hex')}"
[s3_api]
s3_region = "garage"
api_bind_addr = "${host}:${port}"
`,
  )
  const garage = async (...args: string[]) =>
    (await promisify(execFile)(programOf('garage'), ['-c', config, ...args])).stdout
  const isReady = () =>
    garage('status').then(
      () => true,
      () => false,
    )
  const started = await server.launch([programOf('garage'), '-c', config, 'server'], port, isReady)
  await garage('layout', 'assign', '-z', 'test', '-c', '20G', (await garage('node', 'id', '-q')).slice(0, 16))
  await garage('layout', 'apply', '--version', '1')
  await garage('key', 'import', '--yes', keys.accessKeyId, keys.secretAccessKey)
  await garage('bucket', 'create', bucket)
  await garage('bucket', 'allow', '--read', '--write', bucket, '--key', keys.accessKeyId)
  return started
}

class ServerProcess {
  readonly directory = mkdtempSync(join(tmpdir(), 'lograft-s3-'))
  /** In the form that Garage requires. */
  readonly keys = {
    accessKeyId: `GK${randomBytes(12).toString('hex')}`,
    secretAccessKey: randomBytes(32).toString('hex'),
  }
  readonly #region: string
  #running: Server | null = null

  constructor(owner: Owner, region = 'us-east-1') {
    this.#region = region
    owner.teardown(async () => {
      await this.#kill()
      rmSync(this.directory, { recursive: true, force: true })
    })
  }

  async launch(command: readonly string[], port: number, isReady: () => Promise<boolean>): Promise<S3Server> {
    const start = async (): Promise<void> => {
      const running = spawnServer(command)
      this.#running = running
      let lastLines: string[] = []
      running.stderr.on('line', (line) => {
        lastLines = [...lastLines.slice(-9), line]
      })
      const describe = () => `${command[0]} is ready:\n${lastLines.join('\n')}`
      await until(describe, async () => hasExited(running.child) || (await isReady()), 120_000)
      if (hasExited(running.child)) throw new Error(`exited before ${describe()}`)
    }
    await start()
    const env = {
      ...isolatedAwsEnv,
      AWS_ACCESS_KEY_ID: this.keys.accessKeyId,
      AWS_SECRET_ACCESS_KEY: this.keys.secretAccessKey,
      AWS_REGION: this.#region,
    }
    return { endpoint: `http://${host}:${port}`, bucket, env, start, kill: () => this.#kill() }
  }

  /** Whether a request to the bucket succeeds. */
  async accepts(port: number, method: string, path: string, body = ''): Promise<boolean> {
    const request = {
      service: 's3',
      region: this.#region,
      host: `${host}:${port}`,
      method,
      path: `/${bucket}${path}`,
      body,
    }
    const { headers = {} } = aws4.sign({ ...request, headers: { 'Content-Type': 'text/plain' } }, this.keys)
    const sent = {
      method,
      headers: headers as Record<string, string>,
      body: body || null,
      signal: AbortSignal.timeout(10_000),
    }
    return await fetch(`http://${request.host}${request.path}`, sent).then(
      ({ ok }) => ok,
      () => false,
    )
  }

  async #kill(): Promise<void> {
    if (this.#running !== null) await stop(this.#running.child, 'SIGKILL')
  }
}
