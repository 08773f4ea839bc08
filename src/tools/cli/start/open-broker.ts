/** Starts a broker in this process, and explains a failure in terms of the flags and settings that cause it. */
import { existsSync, lstatSync, readlinkSync } from 'node:fs'
import { Faulted, messageOf, Refused } from '../../../base/errors.ts'
import type { BrokerEvent } from '../../../base/event.ts'
import { DataFolderRefused } from '../../../broker/storage/identity.ts'
import { openPortEvent } from '../../../config/exposure.ts'
import { primaryOf } from '../../../config/listeners.ts'
import type { HostLink, RunningBroker } from '../../../main.ts'
import type { BrokerLog } from '../broker-log.ts'
import { systemErrorCode, systemErrorOf } from '../errors.ts'
import { type BrokerOptions, withVariable } from '../start-options.ts'

export interface OpenBroker {
  readonly broker: RunningBroker
  /** Warnings that are repeated after the ready line. */
  readonly notices: readonly string[]
  /** Why the cluster has fenced the broker; null unless it has. */
  fence(): string | null
}

export class StartFailed extends Error {
  override name = 'StartFailed'
  readonly isPermanent: boolean

  /** @param isPermanent whether every start would fail in the same way */
  constructor(message: string, isPermanent: boolean, cause: unknown) {
    super(message, { cause })
    this.isPermanent = isPermanent
  }
}

/** @throws StartFailed */
export async function openBroker(
  options: BrokerOptions,
  log: BrokerLog,
  supervision?: HostLink,
): Promise<OpenBroker> {
  const { startBroker } = await import('../../../main.ts')
  const notices: string[] = []
  let fence: string | null = null
  const onEvent = (event: BrokerEvent): void => {
    if (event.event === openPortEvent) notices.push(event.message)
    if (event.event === 'broker.fenced') fence ??= event.message
    log.write(event)
  }
  try {
    const broker = await startBroker({ ...options, supervision, onEvent, checksClusterSize: true })
    if (broker.peer !== null) log.limitWaits()
    return { broker, notices, fence: () => fence }
  } catch (error) {
    await log.open()
    throw startFailureOf(error, options)
  }
}

export function startFailureOf(error: unknown, options: BrokerOptions): StartFailed {
  const isPermanent = error instanceof DataFolderRefused ? !error.isTemporary : needsOperator(error)
  const message = withVariable(describeStartError(error, options), options.variables)
  return new StartFailed(message, isPermanent && !isDanglingLink(options.dataDir), error)
}

/** Whether every start would fail in the same way. A port, an address or disk space may become available. */
function needsOperator(error: unknown): boolean {
  if (error instanceof Refused) return error.code === 'INVALID_CONFIG'
  if (error instanceof Faulted && (error.source === 'bytes' || error.source === 'version')) return true
  return ['EACCES', 'EPERM', 'ENOTDIR', 'EEXIST'].includes(systemErrorCode(error) ?? '')
}

function describeStartError(error: unknown, options: BrokerOptions): string {
  const { dataDir } = options
  const isNet = error instanceof Error && error.message.startsWith('net:')
  const cause = systemErrorOf(error)
  if (isDanglingLink(dataDir)) {
    return `--data-dir ${dataDir} is a symbolic link to ${readlinkSync(dataDir)}, which does not exist: is its disk mounted?`
  }
  // Take the port from the error of `listen`, because the broker opens several.
  const { port = options.port } = (cause ?? {}) as { readonly port?: number }
  const other = options.listeners.find((one) => one.port === port && one !== primaryOf(options.listeners))
  const { host } = other ?? options
  switch (cause?.code) {
    case 'EADDRINUSE':
      return `port ${port}${host === '' ? '' : ` of ${host}`} is in use by another program: choose another with ${other === undefined ? flagOfPort(port, options) : `the setting 'listeners', for ${other.name}`}`
    case 'EADDRNOTAVAIL':
    case 'ENOTFOUND':
      return `${originOfHost(cause, options)} is not an address of this machine`
    case 'EACCES':
    case 'EPERM':
      return isNet
        ? `no permission to use port ${port}: ${messageOf(error)}`
        : `no permission to use --data-dir ${dataDir}: ${messageOf(error)}`
    case 'ENOTDIR':
    case 'EEXIST':
      return `--data-dir ${dataDir} is not a directory: ${messageOf(error)}`
    default:
      if (error instanceof Faulted) return error.description
      if (error instanceof Refused && error.code === 'INVALID_CONFIG') return error.detail
      return isBug(error) ? `internal error: ${(error as Error).stack ?? messageOf(error)}` : messageOf(error)
  }
}

/** Names the host that could not be listened on by the flag or listener that has it. */
function originOfHost(cause: object, { host, listeners, settings }: BrokerOptions): string {
  const { address, hostname = address ?? host } = cause as { address?: string; hostname?: string }
  const listener = listeners.find((one) => one.host === hostname)
  if (!settings.get('listeners').toLowerCase().includes(hostname)) return `--host ${host}`
  return `the host ${hostname} in the setting 'listeners'${listener === undefined ? '' : ` (${listener.name})`}`
}

/** The flag that chooses the port. The other brokers know the port of a controller from --voters. */
function flagOfPort(
  port: number,
  { port: clientPort, http, nodeId, peerPort, voters }: BrokerOptions,
): string {
  const anyFree = '(0 picks a free one)'
  if (port === clientPort) return `--port ${anyFree}`
  if (port === http?.port) return `--http-port ${anyFree}`
  const isInVoters = peerPort === null && voters.some(({ id }) => id === nodeId)
  return isInVoters ? '--voters, on all brokers' : `--peer-port ${anyFree}`
}

const isDanglingLink = (path: string): boolean =>
  lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink() === true && !existsSync(path)

/** Whether an error is a bug. Expected errors have classes of their own, so a generic class indicates one. */
function isBug(error: unknown): boolean {
  return (
    !(error instanceof Error) || ['Error', 'TypeError', 'RangeError', 'AssertionFailed'].includes(error.name)
  )
}
