// @needs debian kafka
// @release
/**
 * Other clients connect to lograft in every way that they support, and fail with the errors that Apache Kafka gives
 * them. To check the expectations themselves, set LOGRAFT_TEST_APACHE_KAFKA=1. Kafka 4.3.1 fails two: it rejects the
 * SCRAM nonce of librdkafka 2.0, and kafkajs reports an expired token there as an illegal SASL state.
 */

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import kafkajs from 'kafkajs'
import t, { type Test } from 'tap'
import { Client } from '../../../client/client.ts'
import { built } from '../../support/build.ts'
import { formatProperties, kafkaJars, patienceMs } from '../../support/java.ts'
import { lograft } from '../../tools/cli/executable.ts'
import { missing, PYTHON, python, run } from '../clients.ts'
import { clientSecret } from './identity-provider.ts'
import {
  type Fault,
  javaProperties,
  librdkafkaProperties,
  nodeTls,
  type Scenario,
  scenario,
  scenarios,
} from './scenarios.ts'
import { mechanisms, password } from './secured-broker.ts'
import { startApacheKafka, startLograft } from './start.ts'

t.setTimeout(4 * patienceMs)
const broker = await (process.env.LOGRAFT_TEST_APACHE_KAFKA ? startApacheKafka : startLograft)(t)

/** @param client returns, by the name of each scenario, the value that it has consumed or its error */
async function check(
  t: Test,
  list: Scenario[],
  errors: Record<Fault, RegExp>,
  client: (list: Scenario[]) => Promise<Record<string, string>>,
): Promise<void> {
  await using own = new Client({ bootstrap: broker.addresses.OPEN })
  await own.admin().createTopics(list.map(({ name }) => ({ name })))
  const outcomes = await client(list)
  for (const { name, fault } of list) t.match(outcomes[name], fault ? errors[fault] : /^hello$/, name)
}

const withPython = (library: string) => (list: Scenario[]) =>
  python<Record<string, string>>(
    'secured',
    { library, scenarios: list.map((one) => ({ ...one, properties: librdkafkaProperties(one) })) },
    { timeoutMs: patienceMs },
  )

t.test('librdkafka', { skip: missing('confluent_kafka') }, (t) =>
  check(
    t,
    scenarios(broker, 'librdkafka'),
    {
      'wrong password': /_AUTHENTICATION.*(Invalid username or password|invalid credentials)/,
      'expired token': /_AUTHENTICATION.*invalid_token/,
      'wrong host name': /_SSL.*certificate verify failed/,
      'untrusted certificate': /_SSL.*certificate verify failed/,
      'no client certificate': /alert (certificate required|bad certificate)/,
    },
    withPython('confluent_kafka'),
  ),
)

t.test('kafka-python', { skip: missing('kafka') }, (t) =>
  check(
    t,
    scenarios(broker, 'kafka-python'),
    {
      'wrong password': /NoBrokersAvailable/,
      'expired token': /AuthenticationFailedError/,
      'wrong host name': /SSLCertVerificationError.*mismatch/,
      'untrusted certificate': /SSLCertVerificationError/,
      'no client certificate': /NoBrokersAvailable|SSL(EOF)?Error/,
    },
    withPython('kafka'),
  ),
)

t.test('Java, also with re-authentication', { skip: kafkaJars.skip }, (t) =>
  check(
    t,
    [
      ...scenarios(broker, 'java'),
      ...mechanisms.map((mechanism) => scenario(broker, 'java', 'BRIEF', mechanism)),
    ],
    {
      'wrong password': /SaslAuthenticationException: .*(Invalid username or password|invalid credentials)/,
      'expired token': /SaslAuthenticationException: .*invalid_token/,
      'wrong host name': /SslAuthenticationException.*No subject alternative names matching/,
      'untrusted certificate': /SslAuthenticationException.*PKIX path/,
      'no client certificate': /SslAuthenticationException.*(certificate_required|bad_certificate)/,
    },
    async (list) => {
      const files = list.map((one) => {
        writeFileSync(join(broker.directory, one.name), formatProperties(javaProperties(broker, one)))
        return join(broker.directory, one.name)
      })
      const source = fileURLToPath(new URL('../java/Secured.java', import.meta.url))
      const allowed = `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${broker.tokenUrl}`
      const { stdout } = await run('java', [allowed, ...kafkaJars.javaArguments(source, files)], {
        timeoutMs: patienceMs,
      })
      return Object.fromEntries(
        stdout
          .toString()
          .split('\n')
          .map((line) => line.split('\t')),
      )
    },
  ),
)

async function withKafkaJs(one: Scenario): Promise<string> {
  const { name, bootstrap, sasl, fault } = one
  const credentials = sasl && {
    mechanism: sasl.mechanism.toLowerCase(),
    username: 'alice',
    password: sasl.password,
    oauthBearerProvider: async () => ({ value: sasl.token }),
  }
  const kafka = new kafkajs.Kafka({
    brokers: [bootstrap],
    ssl: nodeTls(one),
    ...(credentials && { sasl: credentials as kafkajs.SASLOptions }),
    ...(fault && { retry: { retries: 0 } }),
    connectionTimeout: patienceMs,
    authenticationTimeout: patienceMs,
    logLevel: kafkajs.logLevel.NOTHING,
  })
  const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  const consumer = kafka.consumer({ groupId: name, maxWaitTimeInMs: 50 })
  try {
    await producer.connect()
    await producer.send({ topic: name, messages: [{ value: 'hello' }] })
    await consumer.subscribe({ topics: [name], fromBeginning: true })
    return await new Promise((resolve, reject) => {
      consumer.run({ eachMessage: async ({ message }) => resolve(String(message.value)) }).catch(reject)
    })
  } catch (error) {
    return String((error as Error).cause ?? error)
  } finally {
    await Promise.all([producer.disconnect(), consumer.disconnect()])
  }
}

t.test('kafkajs', (t) =>
  check(
    t,
    scenarios(broker, 'kafkajs'),
    {
      'wrong password': /KafkaJSSASLAuthenticationError.*(Invalid username or password|invalid credentials)/,
      'expired token': /KafkaJSSASLAuthenticationError/,
      'wrong host name': /KafkaJSConnectionError.*does not match certificate's altnames/,
      'untrusted certificate': /KafkaJSConnectionError.*(unable to verify|self.signed certificate)/,
      'no client certificate': /KafkaJSConnectionError.*alert (certificate required|bad certificate)/,
    },
    async (list) =>
      Object.fromEntries(await Promise.all(list.map(async (one) => [one.name, await withKafkaJs(one)]))),
  ),
)

t.test(
  'the examples in docs/security.md',
  { skip: missing('kcat', 'kafka') || kafkaJars.skip },
  async (t) => {
    const root = fileURLToPath(new URL('../../../', import.meta.url))
    const sectionOf = (path: string, heading: string) =>
      readFileSync(join(root, path), 'utf8')
        .split(/^## /m)
        .find((section) => section.startsWith(heading))
    const page = [
      sectionOf('docs/security.md', 'Connect clients to a secured cluster'),
      sectionOf('docs/reference/security.md', 'Client configuration files'),
    ]
      .join('\n')
      .replaceAll('kafka.example.com:9094', broker.addresses.BOTH)
      .replaceAll('https://login.example.com/token', broker.tokenUrl)
      .replaceAll('/etc/kafka/ca.crt', broker.alice.ca)
      .replace(/\bPASSWORD\b/g, password)
      .replaceAll('CLIENT_SECRET', clientSecret)
    process.env.KAFKA_PASSWORD = password
    await using own = new Client({ bootstrap: broker.addresses.OPEN })
    await own.admin().createTopics([{ name: 'documented' }])
    // Inside the package, so that the programs find their imports.
    const directory = mkdtempSync(built('docs-'))
    t.teardown(() => rmSync(directory, { recursive: true, force: true }))
    const cli = (file: string) => lograft(['topic', 'list', '--command-config', file])
    const tool = (file: string) => [
      '--bootstrap-server',
      broker.addresses.BOTH,
      '--list',
      '--command-config',
      file,
    ]
    const allowed = `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${broker.tokenUrl}`
    const java = (file: string) =>
      run('java', [allowed, ...kafkaJars.javaArguments('org.apache.kafka.tools.TopicCommand', tool(file))], {
        timeoutMs: patienceMs,
      })
    const runners: Record<string, ((file: string) => Promise<{ stdout: unknown }>)[]> = {
      js: [(file) => run(process.execPath, [file])],
      python: [(file) => run(PYTHON, [file])],
      properties: [cli, java],
      ini: [cli, (file) => run('kcat', ['-F', file, '-L', '-m', '60'])],
    }
    const examples = [...page.matchAll(/^```(js|python|properties|ini)\n([\s\S]*?)^```$/gm)]
    t.equal(examples.length, 6)
    for (const [i, [, language = '', code = '']] of examples.entries()) {
      const file = join(directory, `example-${i}.${language === 'js' ? 'mjs' : language}`)
      writeFileSync(file, code)
      for (const runner of runners[language] ?? [])
        t.match(String((await runner(file)).stdout), /documented/, `example ${i}`)
    }
  },
)
