// @needs debian
// @release
import t from 'tap'
import { attempt, missing } from '../../wire/clients.ts'
import { startHttpProcess } from '../process.ts'
import { send } from '../send.ts'

t.test("Prometheus's checker accepts /metrics", { skip: missing('promtool') }, async (t) => {
  // An embedded broker does not measure its event loop.
  const { http } = await startHttpProcess(t, { 'offsets.topic.num.partitions': '1' })
  await send(http, 'POST', '/api/topics/orders/records', { body: { value: 'a' } })
  const groups = ['billing "1"\n', 'a\\n\r\0\x1b[2J\u2028é', '"} 1\nforged{a="']
  const body = { to: 'beginning', topics: ['orders'] }
  for (const group of groups)
    await send(http, 'POST', `/api/groups/${encodeURIComponent(group)}/reset-offsets`, { body })

  const input = (await send(http, 'GET', '/metrics')).text
  t.equal(
    input.match(/^lograft_group_lag_records\{/gm)?.length,
    groups.length,
    'with labels that need escaping',
  )
  t.match(input, /^lograft_event_loop_delay_seconds\{/m)
  const { code, stdout, stderr } = await attempt('promtool', ['check', 'metrics'], { input })
  t.strictSame({ code, complaints: `${stdout}${stderr}` }, { code: 0, complaints: '' })
})
