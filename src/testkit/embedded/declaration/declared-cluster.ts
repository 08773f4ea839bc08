/** Starts a cluster with a declaration file. This directory and the YAML parser are loaded only then. */
import { readIdentity } from '../../../broker/storage/identity.ts'
import { nodeWorld } from '../../../io/node-world.ts'
import { type Cluster, kitContextOf, launchCluster } from '../cluster.ts'
import { whenBrokersRegistered } from '../initial-topics.ts'
import type { KitContext } from '../kit-context.ts'
import { type ClusterOptions, initialTopics } from '../options.ts'
import { pendingReplication } from '../pending-work.ts'
import type { Platform } from '../platform.ts'
import { applyDeclaration, type DeclarationTarget } from './apply-declaration.ts'
import { readDeclaration } from './declaration.ts'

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
    await context.waits.keepingAlive(async () =>
      applyDeclaration(await targetOf(context), declaration, isFirstStart),
    )
    return cluster
  } catch (error) {
    await cluster.stop()
    throw error
  }
}

async function targetOf(context: KitContext): Promise<DeclarationTarget> {
  const { view, waits, clock } = context
  const replicated = () => waits.until('startCluster', () => pendingReplication(view))
  await whenBrokersRegistered(context)
  await replicated()
  const { broker, instance } = view.informed
  return { broker, services: instance.services, nowMs: clock.now(), replicated }
}
