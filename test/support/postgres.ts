/** A real PostgreSQL server on loopback, with logical replication. */
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { chownSync, existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { notInstalled, toolsDirectory } from '../install/cache.ts'
import { newDirectory } from './directory.ts'
import { freePort } from './ports.ts'
import type { Owner } from './process-cluster.ts'
import { hasExited, spawnServer, stop, unprivileged } from './processes.ts'
import { until } from './until.ts'

export interface Postgres {
  readonly host: string
  readonly port: number
  readonly user: string
  readonly password: string
  readonly database: string
  /** Runs the statements in one transaction. */
  execute(sql: string): Promise<void>
}

const programOf = (name: string): string => join(toolsDirectory, 'postgres', 'bin', name)
const [host, user, database] = ['127.0.0.1', 'postgres', 'postgres']
const timeoutMs = 120_000
const nobody = 65534

export const postgresSkip = !existsSync(programOf('postgres')) && notInstalled('PostgreSQL')

async function run([program = '', ...args]: readonly string[]): Promise<void> {
  await promisify(execFile)(program, args, { timeout: timeoutMs })
}

export async function startPostgres(owner: Owner): Promise<Postgres> {
  const directory = newDirectory(owner)
  const [data, passwordFile] = [join(directory, 'data'), join(directory, 'password')]
  const [port, password] = [await freePort(), randomBytes(16).toString('hex')]
  writeFileSync(passwordFile, password)

  // PostgreSQL refuses to run as root. It finds its programs with access(2), which ignores capabilities without this bit.
  const isRoot = process.getuid?.() === 0
  const prefix = isRoot ? [...unprivileged, '--securebits=+no_setuid_fixup'] : []
  if (isRoot) chownSync(directory, nobody, nobody)

  await run([
    ...[...prefix, programOf('initdb'), '--no-sync', '--no-locale', '--encoding=UTF8', `--pgdata=${data}`],
    ...[`--username=${user}`, `--pwfile=${passwordFile}`, '--auth=scram-sha-256'],
  ])
  const { child, stderr } = spawnServer([
    ...[...prefix, programOf('postgres'), '-D', data, '--wal_level=logical', '--fsync=off'],
    ...[`--listen_addresses=${host}`, `--port=${port}`, '--unix_socket_directories='],
  ])
  // Unlike SIGKILL, this signal lets the server end its children and release its shared memory.
  owner.teardown(() => stop(child, 'SIGQUIT'))
  let log = ''
  stderr.on('line', (line) => {
    log = `${log}${line}\n`.slice(-4096)
  })
  const isReady = () => {
    if (hasExited(child)) throw new Error(`PostgreSQL has exited:\n${log}`)
    return log.includes('ready to accept connections')
  }
  await until(() => `PostgreSQL is ready:\n${log}`, isReady, timeoutMs)

  const url = `postgresql://${user}:${password}@${host}:${port}/${database}`
  const execute = (sql: string) => run([programOf('psql'), '--no-psqlrc', `--command=${sql}`, url])
  return { host, port, user, password, database, execute }
}
