/** The counts of jobs over HTTP and in the metrics. */
import t from 'tap'
import { jobMetrics, jobSeries } from '../../../src/http/metrics/job-metrics.ts'
import { onGroup, onTopic } from '../../../src/protocol/acl.ts'
import { replayGroupOf } from '../../../src/protocol/replay-marks.ts'
import { whole } from '../../support/whole.ts'
import { SecuredBrokers } from '../access/secured.ts'

const none = { ready: 0, delayed: 0, active: 0, failed: 0, incomplete: [] }

t.test('HTTP and the metrics count jobs, in the topics that the user may describe', async (t) => {
  const secured = await SecuredBrokers.start(t, [{}], { 'offsets.topic.num.partitions': 1 })
  const { client } = secured
  const admin = client.admin()
  const topics = ['mails', 'secret']
  const configs = { 'errors.deadletterqueue.group.enable': 'true' }
  await admin.createTopics([...topics, 'dlq.mails'].map((name) => ({ name, partitions: 1, configs })))
  await admin.resetOffsets('mailers', { topics, to: 'beginning', type: 'share' })
  await admin.resetOffsets(replayGroupOf('dlq.mails'), { topics: ['dlq.mails'], to: 'beginning' })
  await admin.alterConfigs(
    { type: 'group', name: 'mailers' },
    { 'errors.deadletterqueue.topic.name': 'dlq.mails' },
  )
  await client.producer().sendAll([
    ...Array.from({ length: 200 }, () => ({ topic: 'mails', value: 'later', delayMs: 600_000 })),
    { topic: 'mails', value: 'now' },
    { topic: 'secret', value: 'now' },
    {
      topic: 'dlq.mails',
      value: null,
      headers: { '__dlq.errors.group': 'mailers', '__dlq.errors.topic': 'mails' },
    },
  ])
  const worker = client.shareConsumer({
    groupId: 'mailers',
    topics: ['mails'],
    onAcknowledgement: () => void worker.close(),
  })
  await worker.run(() => {})
  await worker.close()

  const get = (user: string, path = '/api/groups/mailers/jobs') => secured.as(user)('GET', path)
  t.strictSame((await get('admin')).body, {
    deadLetterTopic: 'dlq.mails',
    topics: [
      { ...none, topic: 'mails', delayed: 200, failed: 1 },
      { ...none, topic: 'secret', ready: 1 },
    ],
  })
  await secured.allow('alice', [onGroup('Describe', 'mailers'), onTopic('Describe', 'mails')])
  t.strictSame((await get('alice')).body, {
    deadLetterTopic: null,
    topics: [{ ...none, topic: 'mails', delayed: 200, incomplete: ['failed'] }],
  })
  t.equal((await get('mallory')).status, 403)
  const next = '/api/groups/mailers/next-jobs'
  t.match(
    (await get('admin', next)).body,
    whole({
      ready: [{ topic: 'secret', partition: 0, offset: 0, dueMs: null, attempts: 0 }],
      delayed: { length: 100, 0: { topic: 'mails', offset: 0, dueMs: Number } },
      isComplete: true,
    }),
  )
  t.notMatch((await get('alice', next)).text, 'secret')
  t.equal((await get('mallory', next)).status, 403)
  t.equal((await get('admin', '/api/groups/nobody/next-jobs')).status, 404)
  t.equal((await get('admin', '/api/groups/nobody/jobs')).status, 404)
  t.hasStrict(
    (await get('admin', '/api/groups/mailers')).body,
    whole({
      partitions: [
        { committed: 0, lag: 200 },
        { topic: 'secret', lag: 1 },
      ],
    }),
  )

  const { text } = await get('admin', '/metrics')
  t.match(text, 'lograft_share_jobs{group="mailers",topic="mails",state="ready"} 0\n')
  t.match(text, 'lograft_share_jobs{group="mailers",topic="mails",state="delayed"} 200\n')
  t.match(text, 'lograft_group_lag_records{group="mailers",topic="mails"} 200\n')
  t.notMatch(text, 'lograft_group_lag_records{group="lograft.replays.')
})

t.test('the smallest queues share their series, and an unknown count has none', async (t) => {
  const queues = [1, 9, 2].map((ready) => ({
    ...none,
    groupId: `g${ready}`,
    topic: 't',
    ready,
    incomplete: ready === 2 ? (['failed'] as const) : [],
  }))
  const lines = jobMetrics.flatMap((metric) => metric.lines({ jobs: jobSeries(queues, 1) }))
  t.strictSame(
    lines.filter((line) => /ready|failed/.test(line)),
    [
      'lograft_share_jobs{group="g9",topic="t",state="ready"} 9',
      'lograft_share_jobs{group="g9",topic="t",state="failed"} 0',
      'lograft_share_jobs{group="(others)",topic="(others)",state="ready"} 3',
      'lograft_share_jobs_incomplete{group="(others)",topic="(others)",state="failed"} 1',
    ],
  )
})
