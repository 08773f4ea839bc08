/** The object stores of the benchmarks of tiered storage, and brokers that use them. */
import { fileURLToPath } from 'node:url'
import { type Owner, type ProcessCluster, startProcessCluster } from '../../test/support/process-cluster.ts'
import { nextLine, spawnServer, stop } from '../../test/support/processes.ts'
import { isolatedAwsEnv, type S3Server } from '../../test/support/s3-servers.ts'
import type { Options } from '../benchmark.ts'
import { executable } from '../lograft-bench.ts'

export type Store = Pick<S3Server, 'endpoint' | 'bucket' | 'env'>

export const patienceMs = 1_800_000

/** Releases what a scenario has started, in reverse order. */
export function newOwner(): Owner & AsyncDisposable {
  const releases: (() => unknown)[] = []
  return {
    teardown: (release) => releases.unshift(release),
    async [Symbol.asyncDispose]() {
      for (const release of releases) await release()
    },
  }
}

export const programOf = (name: string): string => fileURLToPath(new URL(`./${name}.js`, import.meta.url))

export async function startMemoryS3(owner: Owner, latencyMs = 0): Promise<Store> {
  const server = spawnServer([process.execPath, programOf('memory-s3'), `${latencyMs}`])
  owner.teardown(() => stop(server.child, 'SIGKILL'))
  const endpoint = (await nextLine(server, /^http/, patienceMs)) ?? ''
  const env = { ...isolatedAwsEnv, AWS_ACCESS_KEY_ID: 'bench', AWS_SECRET_ACCESS_KEY: 'bench' }
  return { endpoint, bucket: 'bench', env }
}

export const settingsFor = ({ bucket, endpoint }: Store) => ({
  'remote.log.storage.system.enable': true,
  'lograft.remote.delete.delay.ms': 0,
  'remote.log.manager.task.interval.ms': 200,
  'lograft.remote.url': `s3://${bucket}`,
  'lograft.remote.endpoint': endpoint,
})

export function startBrokers(
  owner: Owner,
  count: number,
  store: Store,
  options: Options,
): Promise<ProcessCluster> {
  const nodeFlags = options['node-flag'] ?? []
  return startProcessCluster(
    { count, executable, nodeFlags, env: store.env, settings: settingsFor(store) },
    owner,
  )
}
