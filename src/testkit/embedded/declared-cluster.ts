/** Starts a cluster with a declaration file. The YAML parser is loaded only then. */
import { readIdentity } from '../../broker/storage/identity.ts'
import { nodeWorld } from '../../io/node-world.ts'
import { applyAtStart } from '../../operations/declaration/apply-at-start.ts'
import { readDeclaration } from '../../operations/declaration/declaration.ts'
import { type Cluster, kitContextOf, launchCluster } from './cluster.ts'
import { whenBrokersRegistered } from './initial-topics.ts'
import { type ClusterOptions, initialTopics } from './options.ts'
import { pendingReplication } from './pending-work.ts'
import type { Platform } from './platform.ts'

export async function launchDeclaredCluster(
  file: string,
  options: ClusterOptions,
  platform: Platform,
  context = kitContextOf(options, platform),
): Promise<Cluster> {
  const declaration = readDeclaration(nodeWorld().disk, file, initialTopics(options))
  const http = options.http ?? (declaration.schemas.length > 0 || undefined)
  const isFirstStart = context.view.nodes.every(({ disk, dataDir }) => readIdentity(disk, dataDir) === null)
  const cluster = await launchCluster({ ...options, http }, platform, context)
  try {
    const { view, waits, clock } = context
    const replicated = () => waits.until('startCluster', () => pendingReplication(view))
    await waits.keepingAlive(async () => {
      await whenBrokersRegistered(context)
      await replicated()
      await applyAtStart(view.informed.instance.services, declaration, { isFirstStart, nowMs: clock.now() })
      await replicated()
    })
    return cluster
  } catch (error) {
    await cluster.stop()
    throw error
  }
}
