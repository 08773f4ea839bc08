/** Finds out which cluster or registry is at an address. */
import { KafkaError, RegistryFailed, SchemaRegistry } from '../../../../client/client.ts'
import { Cluster, isSecurityFailure, settingsOf } from '../../../../client/internal.ts'
import type { TargetKind } from './ambiguity.ts'
import { defaultBootstrap, defaultRegistry } from './cluster-choice.ts'

/** As long as a command waits for a connection. Only a server that accepts one and stays silent costs this time. */
const identifyMs = 5_000

const ignore = (): void => {}
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }

export function clusterTargets(defaultAddress = defaultBootstrap, timeoutMs = identifyMs): TargetKind {
  return {
    noun: 'cluster',
    variable: 'KAFKA_BROKERS',
    flag: '--bootstrap',
    defaultAddress,
    addressOf: ({ options }) => options.bootstrap?.toString(),
    async identify(bootstrap, context) {
      const cluster = new Cluster(
        settingsOf({ clientId: 'lograft-cli', ...context?.options, bootstrap, logger }),
      )
      try {
        const isFinal = () => !cluster.brokers.hasConnected
        const fetching = cluster.retry('metadata', () => cluster.metadata.fetch(null, false), { isFinal })
        return await cluster.scope.withTimeout(fetching, timeoutMs, 'metadata')
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error
        // After a handshake, it is a broker that is busy or starting, unless it demands credentials.
        return cluster.brokers.hasConnected && !isSecurityFailure(error) ? { clusterId: null } : null
      } finally {
        cluster.close()
      }
    },
  }
}

export function registryTargets(defaultAddress = defaultRegistry, timeoutMs = identifyMs): TargetKind {
  return {
    noun: 'registry',
    variable: 'SCHEMA_REGISTRY_URL',
    flag: '--registry',
    defaultAddress,
    addressOf: ({ registry }) => registry().url?.toString(),
    async identify(url, context) {
      const registry = new SchemaRegistry({ ...context?.registry(), url, timeoutMs, attemptsMax: 1 })
      // Every registry lists its subjects, but not every one names its cluster.
      if ((await registry.subjects().catch(nullIfFailed)) === null) return null
      return { clusterId: await registry.clusterId().catch(nullIfFailed) }
    },
  }
}

function nullIfFailed(error: unknown): null {
  if (error instanceof RegistryFailed) return null
  throw error
}
