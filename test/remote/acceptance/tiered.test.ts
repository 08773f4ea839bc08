// @needs debian kafka stores linux
// @slow runs brokers on small disks, an S3 server, Java and librdkafka
// @release
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { whyNoNamespaces } from '../../nemesis/namespaces.ts'
import { kafkaJars } from '../../support/java.ts'
import { s3ServersSkip } from '../../support/s3-servers.ts'
import { attempt, missing } from '../../wire/clients.ts'

const timeout = 600_000
t.setTimeout(timeout)
const noNamespaces = whyNoNamespaces()
const skip =
  (noNamespaces && `platform: ${noNamespaces}`) ||
  s3ServersSkip ||
  kafkaJars.skip ||
  missing('confluent_kafka')

t.test(
  'a topic larger than the disks is read back after kills and an outage of the store',
  { skip, timeout },
  async (t) => {
    const program = fileURLToPath(new URL('./tiered.ts', import.meta.url))
    const flags = ['--topic-mb', '300', '--disk-mb', '100', '--kills', '1', '--store', 'garage']
    const { code, stdout, stderr } = await attempt(process.execPath, [program, ...flags], {
      timeoutMs: timeout,
    })
    t.equal(code, 0, `${stdout}${stderr}`)
  },
)
