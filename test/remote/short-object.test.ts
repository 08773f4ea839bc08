import t from 'tap'
import { whole } from '../support/whole.ts'
import { MiB, ReaderFixture } from './uploaded-log.ts'

t.test('an object that is truncated after its footer was read is reported as damaged', async (t) => {
  const fixture = new ReaderFixture()
  const { clock, store } = fixture
  const log = fixture.partition()
  log.fill(1, MiB / 4)
  log.remote.prepare(0, MiB)
  await clock.advance(1000)
  t.equal(store.calls.get, 1, 'only the footer is cached')
  for (const [key, bytes] of store.objects) store.objects.set(key, bytes.subarray(0, 100))
  await t.rejects(fixture.inTime(log.readAll()), { code: 'CORRUPT_MESSAGE' })
  t.match(fixture.events, whole([{ message: /it is shorter than/ }]))
  t.equal(fixture.reader.metrics.damagedReads, 1)
})
