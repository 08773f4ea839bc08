/** /api/brokers: the version, disk and configs of each broker, whichever one is asked. */
import type { FastifyInstance } from 'fastify'
import { formatAddress } from '../../../client/internal.ts'
import { isSettingName } from '../../config/settings.ts'
import { table } from '../../config/table.ts'
import { describeFullBrokers } from '../../operations/space/full-brokers.ts'
import { callerOf } from '../access/caller.ts'
import { needsAdministrator, needsCluster } from '../access/route-access.ts'
import type { HttpContext } from '../context.ts'
import { HttpProblem } from '../problem.ts'
import { clusterApi } from '../routes/cluster.ts'
import { serve } from '../serve.ts'
import { leaderTimeoutMs, noneIfUnavailable, readerOf } from './leaders.ts'

const addressesMax = 3

export function brokerRoutes(app: FastifyInstance, { status, reports }: HttpContext): void {
  serve(app, clusterApi['GET /api/brokers'], needsCluster('Describe'), (request) => {
    const admin = callerOf(request).client.admin({ timeoutMs: leaderTimeoutMs })
    const describe = async (nodeId: number) => {
      const isReachable = status.isAlive(nodeId)
      const [version, [disk]] = await Promise.all([
        reports.version(nodeId),
        isReachable ? admin.describeLogDirs([nodeId]).catch(noneIfUnavailable) : [],
      ])
      return {
        nodeId,
        isReachable,
        version,
        diskBytes: disk?.totalBytes ?? null,
        freeBytes: disk?.usableBytes ?? null,
      }
    }
    return Promise.all(status.brokerIds().map(describe))
  })

  serve(app, clusterApi['GET /api/cluster/full-brokers'], needsCluster('Describe'), async (request) => {
    const full = status.brokerIds().filter((nodeId) => status.isOutOfSpace(nodeId))
    if (full.length === 0) return []
    // Put --bootstrap in the suggested commands. Without it, a pasted command could delete records in another cluster.
    const { brokers } = await readerOf(request).describeCluster()
    const bootstrap = brokers.slice(0, addressesMax).map(formatAddress).join(',')
    return await describeFullBrokers(callerOf(request).client, full, ['--bootstrap', bootstrap])
  })

  serve(
    app,
    clusterApi['GET /api/brokers/:id/configs'],
    needsAdministrator('DescribeConfigs'),
    async (request) => {
      const { id } = request.params
      if (!status.brokerIds().includes(id))
        throw new HttpProblem(404, 'Unknown broker', `there is no broker ${id}`)
      if (!status.isAlive(id)) {
        const detail = `broker ${id} cannot be reached, and only it knows its configs`
        throw new HttpProblem(503, 'Broker unavailable', detail, 'BROKER_NOT_AVAILABLE')
      }
      const configs = await readerOf(request).describeConfigs({ type: 'broker', name: String(id) })
      return configs.map((config) => ({
        ...config,
        documentation: isSettingName(config.name) ? table[config.name].doc : null,
      }))
    },
  )
}
