import t from 'tap'
import { refuseAmbiguous } from '../../../../src/tools/cli/contexts/ambiguity.ts'
import { runVariables } from '../../../../src/tools/cli/contexts/cluster-choice.ts'
import { ContextDirectory } from '../../../../src/tools/cli/contexts/directory.ts'
import { newDirectory } from '../../../support/directory.ts'

const exported = {
  KAFKA_BROKERS: 'localhost:7000,localhost:7001',
  SCHEMA_REGISTRY_URL: 'http://localhost:7080',
}

function withContext(text: string) {
  const environment = { XDG_CONFIG_HOME: newDirectory(t) }
  const contexts = new ContextDirectory(environment)
  contexts.write('dev', text)
  contexts.use('dev')
  return { ...exported, ...environment }
}

t.test('a context with a different address refuses the change, and both are named', async (t) => {
  const environment = withContext(
    'bootstrap.servers=localhost:9092\nschema.registry.url=http://localhost:8081',
  )
  t.throws(() => refuseAmbiguous('KAFKA_BROKERS', environment), {
    message: `context dev names localhost:9092. Choose one with --bootstrap ${exported.KAFKA_BROKERS} or --context dev`,
  })
  t.throws(() => refuseAmbiguous('SCHEMA_REGISTRY_URL', environment), {
    message: 'context dev names http://localhost:8081. Choose one with --registry http://localhost:7080',
  })
})

t.test('a context that cannot be read refuses it too', async (t) => {
  const environment = withContext('bootstrap.servers=localhost:7000\nmisspelt=1')
  t.throws(() => refuseAmbiguous('KAFKA_BROKERS', environment), /cannot be read.*line 2/)
})

t.test('a context that shares an address, names none, or does not exist is no conflict', async (t) => {
  const environment = withContext('bootstrap.servers=127.0.0.1:7001')
  t.doesNotThrow(() => refuseAmbiguous('KAFKA_BROKERS', environment))
  t.doesNotThrow(() => refuseAmbiguous('SCHEMA_REGISTRY_URL', environment))
  t.doesNotThrow(() => refuseAmbiguous('KAFKA_BROKERS', { ...environment, LOGRAFT_CONTEXT: 'missing' }))
})

t.test('lograft run vouches for its addresses and those of enclosing runs, and for no other', async (t) => {
  const environment = withContext('bootstrap.servers=localhost:9092')
  const outer = runVariables(exported.KAFKA_BROKERS, exported.SCHEMA_REGISTRY_URL, {})
  const nested = { ...runVariables('localhost:6000', '', outer), ...environment }
  t.doesNotThrow(() => refuseAmbiguous('KAFKA_BROKERS', nested))
  const overridden = { ...runVariables('localhost:6000', '', {}), ...environment }
  t.throws(() => refuseAmbiguous('KAFKA_BROKERS', overridden), /context dev names localhost:9092/)
})
