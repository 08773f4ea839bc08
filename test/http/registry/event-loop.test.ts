// @slow starts a broker process, because only that has worker threads

import t from 'tap'
import { recordWith } from '../../registry/memory-registry.ts'
import { cpuMs } from '../../support/cpu-time.ts'
import { whole } from '../../support/whole.ts'
import { startHttpProcess } from '../process.ts'
import { send } from '../send.ts'

t.test('the broker responds while large schemas are parsed and compared', async (t) => {
  const { http: url, pid } = await startHttpProcess(t)
  const register = (subject: string, body: object) =>
    send(url, 'POST', `/subjects/${subject}/versions`, { body })
  await register('small', { schema: '"int"' })
  const names = Array.from({ length: 10_000 }, (_, n) => `c${n}`)
  const start = cpuMs(pid)
  const progress = { isDone: false, longestMs: 0 }
  const registered = Promise.all([
    register('avro', { schema: recordWith(...names) }),
    register('avro', { schema: recordWith(...names, 'more') }),
    register('json', { schemaType: 'JSON', schema: JSON.stringify({ enum: names }) }),
  ]).finally(() => Object.assign(progress, { isDone: true }))
  while (!progress.isDone) {
    const sent = cpuMs(pid, 'main thread')
    await send(url, 'GET', '/health/live', {})
    progress.longestMs = Math.max(progress.longestMs, cpuMs(pid, 'main thread') - sent)
  }
  t.match(await registered, whole([{ status: 200 }, { status: 200 }, { status: 200 }]))
  // The bound is relative and in CPU time, so that a slow or busy machine does not fail the test.
  const wholeMs = cpuMs(pid) - start
  t.ok(progress.longestMs < Math.max(250, wholeMs / 3), `stalled for ${progress.longestMs} of ${wholeMs} ms`)
})
