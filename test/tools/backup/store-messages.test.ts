// @slow runs commands in processes, which retry in real time
/** What the backup commands print when the object store is down, or is not the right one. */
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import { newDirectory } from '../../support/directory.ts'
import { unpack } from '../../support/release-data.ts'
import { lograft } from '../cli/executable.ts'

const backup = unpack(t, 'd83ce4ba', 'backup')
const verify = ['backup', 'verify', backup]

t.test('a command outlives its pauses between retries, and reports the failure', async (t) => {
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const store = ['--remote-url', 's3://bucket', '--remote-endpoint', endpoint]
  const env = { AWS_ACCESS_KEY_ID: 'key', AWS_SECRET_ACCESS_KEY: 'secret', AWS_EC2_METADATA_DISABLED: 'true' }
  for (const command of [verify, ['backup', 'restore', backup, '--data-dir', newDirectory(t)]])
    t.match(await lograft([...command, ...store], { env }), { code: 1, stderr: /could not be checked/ })
})

t.test('the result names the store that was checked', async (t) => {
  const url = pathToFileURL(newDirectory(t)).href
  t.match(await lograft([...verify, '--remote-url', url]), {
    stdout: `stay in ${url}. The store lacks some`,
    stderr: /check --remote-url/,
  })
  const restore = ['backup', 'restore', backup, '--data-dir', newDirectory(t), '--allow-missing']
  t.match(await lograft([...restore, '--remote-url', url]), {
    stdout: `stay in ${url}. To read them`,
    stderr: /lograft\.cluster\.id/,
  })
})

t.test('a malformed address is wrong usage of its flag', async (t) => {
  for (const flag of ['--remote-url', '--remote-endpoint'])
    t.match(await lograft([...verify, flag, 'store']), { code: 2, stderr: `${flag} must be` })
})
