/** Probes, metrics, and the OpenAPI document. */
import { Type } from 'typebox'
import { routes } from './route.ts'

const Health = Type.Object({ status: Type.String() })
/**
 * Accepts any parameters: load balancers and scrapers add their own, and a rejected probe would take the broker out of
 * service.
 */
const query = Type.Object({})

export const monitoringApi = routes('health', {
  'GET /health/live': {
    id: 'checkLiveness',
    summary: 'Check that the event loop responds',
    query,
    responses: { 200: Health },
  },
  'GET /health/ready': {
    id: 'checkReadiness',
    summary: 'Check that this broker serves requests and has caught up on its replicas',
    query,
    responses: { 200: Health, 503: Health },
  },
  'GET /metrics': {
    id: 'getMetrics',
    summary: "Get this broker's metrics in Prometheus' text format",
    description: 'They cover all topics and groups.',
    query,
    responses: { 200: null },
    alsoProduces: { 'text/plain': Type.String() },
  },
  'GET /api/openapi.json': {
    id: 'getOpenApiDocument',
    summary: 'Get this document',
    responses: { 200: Type.Unknown() },
  },
})
