/**
 * Applies a declaration file inside a broker that has just started, for the test kit and `lograft dev`. It makes the
 * same plan as `lograft apply`, but needs neither a port nor credentials.
 */
import { brokerPrincipal } from '../../base/request-origin.ts'
import type { Gateway } from '../../gateway/gateway.ts'
import { GatewayClient } from '../../gateway/gateway-client.ts'
import { OperationFailed } from '../errors.ts'
import type { ClusterDeclaration } from './declaration.ts'
import { executePlan } from './execute-plan.ts'
import { localRegistry, type RegistryServices } from './local-registry.ts'
import { planDeclaration } from './plan.ts'
import { changeSchemas, planSchemas } from './schema-plan.ts'

/**
 * @param services those of a broker in a cluster in which all brokers have registered
 * @param isFirstStart whether the brokers have started without data
 * @throws DeclarationError
 */
export async function applyAtStart(
  services: RegistryServices & { readonly gateway: Gateway },
  declaration: ClusterDeclaration,
  { isFirstStart, nowMs }: { readonly isFirstStart: boolean; readonly nowMs: number },
): Promise<void> {
  const registry = localRegistry(services, nowMs)
  // The schemas are registered before the records are checked, because an exported record may name one by its id.
  await changeSchemas(registry, await planSchemas(registry, declaration.schemas))
  const client = new GatewayClient(services.gateway, {
    origin: {
      listener: 'TESTKIT',
      principal: brokerPrincipal(services.gateway.nodeId),
      address: '127.0.0.1',
    },
    clientId: 'lograft-declaration',
    event: 'registry.client',
    onEvent: () => {},
  })
  const target = { client, registry }
  const created: string[] = []
  try {
    const start = isFirstStart ? 'first' : 'later'
    const plan = await planDeclaration(target, declaration, { prunes: false, needsRights: true, start })
    const [mistake] = [...plan.rejections, ...plan.conflicts]
    if (mistake !== undefined) throw mistake
    await executePlan(target, plan, (topic) => created.push(topic))
  } catch (error) {
    // Only new topics are seeded, so one that stayed in `dataDir` would lack its records for good.
    // The deletion may be disabled, and its failure must not hide the mistake in the file.
    if (created.length > 0) await Promise.allSettled([client.admin().deleteTopics(created)])
    throw error instanceof OperationFailed ? (error.cause ?? error) : error
  } finally {
    await client.close({ timeoutMs: 0 })
  }
}
