/** Mistakes of plain JavaScript are refused by name before any request, unless an earlier release worked in spite of them. */
import t, { type Test } from 'tap'
import { Client } from '../../../client/client.ts'
import { whole } from '../../support/whole.ts'
import { createClient, createImpatientClient } from '../create-client.ts'
import { ScriptedBroker } from '../scripted-broker.ts'
import { simulated } from '../simulated.ts'

const bootstrap = '127.0.0.1:1'
const wrong = (value: unknown) => value as never

async function expectRefused(t: Test, cases: readonly [call: () => unknown, message: RegExp][]) {
  for (const [call, message] of cases)
    await t.rejects(async () => call(), { code: 'INVALID_ARGUMENT', message }, `${message}`)
}

t.test('an admin call does not carry out what was meant as a dry run', async (t) => {
  const admin = createImpatientClient(t, bootstrap).admin()
  const dryRun = wrong({ dryRun: true })
  const orders = { type: 'topic', name: 'orders' } as const
  await expectRefused(t, [
    [() => admin.createPartitions('orders', 6, dryRun), /'dryRun'; did you mean 'validateOnly'/],
    [() => admin.alterConfigs(orders, { 'retention.ms': '1' }, dryRun), /no option 'dryRun'/],
    [() => admin.updateFeatures({ 'lograft.version': 4 }, dryRun), /no option 'dryRun'/],
    [() => admin.decommission(3, dryRun), /no option 'dryRun'/],
    [() => admin.decommission(3, wrong({ validateOnly: true })), /no option 'validateOnly'/],
  ])
})

t.test('arguments of admin calls', async (t) => {
  const admin = createImpatientClient(t, bootstrap).admin()
  const orders = { type: 'topic', name: 'orders' } as const
  const first = { topic: 'orders', partition: 0 }
  await expectRefused(t, [
    [
      () => admin.createTopics([{ name: 'a', configs: wrong({ 'retention.ms': [1000] }) }]),
      /retention.ms must be a string, a number or a boolean/,
    ],
    [
      () => admin.createTopics([{ name: 'a', configs: wrong([{ name: 'retention.ms', value: '1' }]) }]),
      /configs must be an object of names and values, not a list/,
    ],
    [() => admin.alterConfigs(orders, wrong({ 'retention.ms': undefined })), /retention.ms .* not undefined/],
    [() => admin.createPartitions(wrong([orders]), 2), /topic must be the name of a topic, not a list/],
    [() => admin.createPartitions('a', wrong('2')), /count must be a whole number from 0, not '2'/],
    [() => admin.deleteRecords([wrong(first)]), /before must be a whole number .* not undefined/],
    [() => admin.listOffsets([wrong({ topic: 'a', at: 'end' })]), /partition must be .* not undefined/],
    [() => admin.committedOffsets(wrong({ groupId: 'g' })), /id of a group must be a string, not an object/],
    [() => admin.groupOffsets(wrong('g')), /needs the result of describeGroup, not 'g'/],
  ])
})

t.test('settings and records', async (t) => {
  const client = createImpatientClient(t, bootstrap)
  const send = (fields: object) => client.producer().send({ topic: 'a', value: 'x', ...fields })
  await expectRefused(t, [
    [() => new Client({ bootstrap, logger: wrong(false) }), /logger must have the functions/],
    [() => new Client({ bootstrap, logger: wrong(() => {}) }), /logger must have the functions/],
    [() => client.producer({ compression: 'gzip', compressionLevel: 10 }), /from -1 to 9, not 10/],
    [() => client.producer({ compression: 'gzip', compressionLevel: wrong('1') }), /from -1 to 9, not '1'/],
    [() => client.producer({ compression: 'gzip', compressionLevel: Number.NaN }), /from -1 to 9, not NaN/],
    [() => client.admin().createTopics([{ name: 'a', configs: wrong([]) }]), /configs must be an object/],
    [() => client.admin().createTopics([{ name: 'a', configs: wrong(false) }]), /configs must be an object/],
    [() => client.producer({ acks: wrong('1') }), /not '1'/],
    [() => client.producer().sendAll(wrong({ topic: 'a', messages: [] })), /sendAll: expected a list/],
    [() => send({ partition: '0' }), /not '0'/],
    [() => send({ timestamp: '1700000000000' }), /not '1700000000000'/],
  ])
})

t.test('an admin call refuses an unknown option', async (t) => {
  await simulated({}, async ({ client }) => {
    const admin = client.admin()
    const jobs = { type: 'topic', name: 'jobs' } as const
    await expectRefused(t, [
      [() => admin.createPartitions('jobs', 2, wrong({ dryRun: false })), /there is no option 'dryRun'/],
      [
        () => admin.alterConfigs(jobs, { 'retention.ms': '1' }, wrong({ timeoutMs: 1 })),
        /no option 'timeoutMs'/,
      ],
      [() => admin.updateFeatures({}, wrong({ validate: true })), /there is no option 'validate'/],
      [() => admin.decommission(1, wrong({ waveSize: 1 })), /there is no option 'waveSize'/],
      [() => admin.awaitReassignments([], wrong({ timeout: 1 })), /did you mean 'timeoutMs'/],
      [() => admin.findHangingTransactions(wrong({ topic: 'jobs' })), /did you mean 'topics'/],
      [() => admin.listTopics(wrong({ dryRun: true })), /there is no option 'dryRun'/],
    ])
  })
})

t.test(
  'a logger that throws or lacks a level fails no call, and its warnings go to the process',
  async (t) => {
    const broker = await ScriptedBroker.listen(t, { a: 1 })
    const emitted = t.capture(process, 'emitWarning')
    const debug = () => {
      throw new Error('the log is full')
    }
    const client = createClient(t, broker.bootstrap, { logger: wrong({ debug }) })
    const producer = client.producer()
    t.match(await producer.send({ topic: 'a', value: 'x' }), { offset: 0 })
    await producer.send(wrong({ topic: 'a', value: 'x', jobId: 1 }))
    t.match(emitted.args(), whole([[/'jobId' is no option/, 'LograftWarning']]))
  },
)
