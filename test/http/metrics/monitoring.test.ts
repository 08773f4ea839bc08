/** The alert rules and the dashboard in docker/monitoring ask for metrics and events that the broker has. */
import { readFileSync } from 'node:fs'
import t from 'tap'
import { hostMetrics } from '../../../src/http/metrics/host-metrics.ts'
import { startHttp } from '../fixture.ts'

const textOf = (name: string): string => readFileSync(`docker/monitoring/${name}`, 'utf8')

t.test('alerts and dashboard', async (t) => {
  const { request, client, events } = await startHttp(t)
  await client.admin().createTopics([{ name: 'orders', partitions: 1 }])
  const exposed = new Set(hostMetrics.map(({ name }) => name))
  const body = String((await request('GET', '/metrics')).body)
  for (const [, name = '', type] of body.matchAll(/^# TYPE (\S+) (\S+)$/gm)) {
    exposed.add(name)
    if (type === 'histogram')
      for (const suffix of ['bucket', 'sum', 'count']) exposed.add(`${name}_${suffix}`)
  }
  for (const file of ['alerts.yml', 'grafana-dashboard.json']) {
    const named = new Set(textOf(file).match(/\b(lograft|process|nodejs)_[a-z_]+/g))
    t.ok(named.size > 4)
    t.same(
      [...named].filter((name) => !exposed.has(name)),
      [],
      file,
    )
  }
  const [{ event, level } = { event: '', level: '' }] = events
  const count = events.filter((one) => one.event === event && one.level === level).length
  t.match(body, `lograft_events_total{event="${event}",level="${level}"} ${count}`)
})
