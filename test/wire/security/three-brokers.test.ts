// @needs kafka python
// @release
/** Java and librdkafka on three brokers with SASL, ACLs and certificates for the peer port. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { Client } from '../../../client/client.ts'
import { notInstalled, toolsDirectory } from '../../install/cache.ts'
import { CertificateAuthority } from '../../support/certificates.ts'
import { newDirectory } from '../../support/directory.ts'
import { formatProperties, kafkaJars, patienceMs } from '../../support/java.ts'
import { startProcessCluster } from '../../support/process-cluster.ts'
import { Peer } from '../clients.ts'
import { authorization, loginModules, password } from './secured-broker.ts'

t.setTimeout(8 * patienceMs)

const { LOGRAFT_PYTHON: python = join(toolsDirectory, 'python/bin/python') } = process.env
const source = (path: string) => fileURLToPath(new URL(`../${path}`, import.meta.url))
const mechanism = 'SCRAM-SHA-512'

const directory = newDirectory(t)
const identity = new CertificateAuthority().issue().save(directory, 'broker')
const settings = {
  ...authorization,
  'super.users': 'User:admin',
  'controller.listener.names': 'CONTROLLER',
  'listener.security.protocol.map': 'PLAINTEXT:SASL_SSL,CONTROLLER:SSL',
  'ssl.keystore.location': identity.keyAndCert,
  'ssl.truststore.location': identity.ca,
  'sasl.enabled.mechanisms': mechanism,
  'lograft.scram.initial.users': `${mechanism}=[name=admin,password=${password}]`,
}
const cluster = await startProcessCluster({ count: 3, settings, readyWithinMs: patienceMs }, t)
const { bootstrap } = cluster
const client = new Client({
  bootstrap,
  tls: { ca: readFileSync(identity.ca) },
  sasl: { mechanism, username: 'admin', password },
})
t.teardown(() => client.close())
const admin = client.admin()
await admin.createTopics([{ name: 'forbidden' }])

interface Step {
  readonly event: string
  readonly outcome: string
}

const common = {
  'bootstrap.servers': bootstrap,
  'security.protocol': 'SASL_SSL',
  'sasl.mechanism': mechanism,
}
const libraries = {
  java: {
    skip: kafkaJars.skip,
    errors: {
      forbidden: /TopicAuthorizationException/,
      deleted: /SaslAuthenticationException|failed-authentication/,
    },
    start(user: string, protocol: string) {
      const file = join(directory, user)
      const properties = {
        ...common,
        'ssl.truststore.type': 'PEM',
        'ssl.truststore.location': identity.ca,
        'sasl.jaas.config': `${loginModules[mechanism]} required username="${user}" password="${password}";`,
      }
      writeFileSync(file, formatProperties(properties))
      const args = kafkaJars.javaArguments(source('java/SecuredCluster.java'), [file, user, protocol])
      return Peer.start<Step>('java', args)
    },
  },
  librdkafka: {
    skip: !existsSync(python) && notInstalled('confluent-kafka'),
    errors: { forbidden: /^TOPIC_AUTHORIZATION_FAILED$/, deleted: /^_AUTHENTICATION$/ },
    start(user: string, protocol: string) {
      const config = {
        ...common,
        'ssl.ca.location': identity.ca,
        'sasl.username': user,
        'sasl.password': password,
      }
      const script = source('python/secured_cluster.py')
      return Peer.start<Step>(python, ['-u', script, JSON.stringify(config), user, protocol])
    },
  },
}

for (const [library, { skip, errors, start }] of Object.entries(libraries)) {
  for (const protocol of ['classic', 'consumer']) {
    t.test(`${library} with the ${protocol} protocol`, { skip, timeout: 2 * patienceMs }, async (t) => {
      const user = `${library}-${protocol}`
      const topics = [`${user}.in`, `${user}.out`]
      await admin.createTopics(topics.map((name) => ({ name, partitions: 3, replicationFactor: 3 })))
      await admin.setScramCredential({ user, mechanism, password })
      const own = { principal: `User:${user}`, resourceName: `${user}.`, patternType: 'Prefixed' } as const
      await admin.createAcls(
        (['Topic', 'Group', 'TransactionalId'] as const).map((resourceType) => ({
          ...own,
          resourceType,
          operation: 'All',
          permissionType: 'Allow',
        })),
      )
      const peer = start(user, protocol)
      t.teardown(() => peer.end('SIGKILL'))
      const outcomeOf = async (step: string) => {
        const find = () => peer.events.find(({ event }) => event === step)
        await peer.until(step, () => find() !== undefined, patienceMs)
        return find()?.outcome
      }
      t.equal(await outcomeOf('copied'), '0,1,2,3,4,5', 'the committed transaction, without the aborted one')
      const offsets = await admin.groupOffsets(await admin.describeGroup(`${user}.in`))
      t.strictSame(
        offsets.map(({ committed }) => committed),
        [2, 2, 2],
      )
      t.match(await outcomeOf('forbidden'), errors.forbidden)

      t.equal(peer.events.length, 2, 'the producer still runs')
      await admin.deleteScramCredential({ user, mechanism })
      t.match(await outcomeOf('producer ended'), errors.deleted)
      t.match(await outcomeOf('consumer ended'), errors.deleted)
    })
  }
}

t.test('no port is open, and no request has failed', async (t) => {
  for (const node of cluster.nodes)
    t.strictSame(
      ['security.open', 'request.failed'].filter((event) => node.countOf(event) > 0),
      [],
    )
})
