import t from 'tap'
import {
  chooseCluster,
  chooseRegistry,
  isAtDefaultAddress,
} from '../../../../src/tools/cli/contexts/cluster-choice.ts'

t.test(
  'flags come first, then variables, then the current context, and none is mixed with another',
  async (t) => {
    const saved = { XDG_CONFIG_HOME: t.testdir({ lograft: { contexts: { current: '\ufeffprod\r\n' } } }) }
    const all = { ...saved, LOGRAFT_CONTEXT: 'dev', KAFKA_BROKERS: 'run:1' }
    t.strictSame(chooseCluster({ context: 'qa', bootstrap: 'b:1' }, all), {
      by: '--context',
      context: 'qa',
      bootstrap: 'b:1',
    })
    t.strictSame(chooseCluster({ context: 'qa' }, all), {
      by: '--context',
      context: 'qa',
      bootstrap: undefined,
    })
    t.strictSame(chooseCluster({ commandConfig: 'f' }, all), {
      by: '--command-config',
      path: 'f',
      bootstrap: undefined,
    })
    t.strictSame(chooseCluster({ bootstrap: 'b:1' }, all), { by: '--bootstrap', bootstrap: 'b:1' })
    t.strictSame(chooseCluster({}, all), { by: 'KAFKA_BROKERS', bootstrap: 'run:1' })
    t.strictSame(chooseCluster({}, { ...all, KAFKA_BROKERS: '' }), { by: 'LOGRAFT_CONTEXT', context: 'dev' })
    t.strictSame(chooseCluster({}, saved), { by: 'current', context: 'prod' })
    t.strictSame(chooseCluster({}, {}), { by: 'default', bootstrap: '127.0.0.1:9092' })
  },
)

t.test('a different registry gets credentials only when flags name both', async (t) => {
  const own = () => ({ url: 'http://own', auth: { token: 'secret' } })
  const variable = { SCHEMA_REGISTRY_URL: 'http://variable' }
  t.equal(chooseRegistry({}, {}, own), own)
  t.strictSame(chooseRegistry({}, variable, own)?.(), { url: 'http://variable' })
  t.strictSame(chooseRegistry({ registry: 'http://flag' }, variable, own)?.(), { url: 'http://flag' })
  t.equal(chooseRegistry({ context: 'prod' }, variable, own), own)
  t.equal(chooseRegistry({ commandConfig: 'f' }, variable, own), own)
})

t.test('a context, a file and a different address get no default registry', async (t) => {
  t.ok(isAtDefaultAddress({ by: 'default', bootstrap: '127.0.0.1:9092' }))
  t.ok(isAtDefaultAddress({ by: '--bootstrap', bootstrap: 'localhost:9092,localhost:9093' }))
  t.ok(isAtDefaultAddress({ by: 'KAFKA_BROKERS', bootstrap: 'PLAINTEXT://localhost:9092' }))
  t.notOk(isAtDefaultAddress({ by: '--bootstrap', bootstrap: 'prod:9092' }))
  t.notOk(isAtDefaultAddress({ by: '--bootstrap', bootstrap: '127.0.0.1:19092' }))
  t.notOk(isAtDefaultAddress({ by: '--context', context: 'prod', bootstrap: '127.0.0.1:9092' }))
  t.notOk(isAtDefaultAddress({ by: '--command-config', path: 'f', bootstrap: '127.0.0.1:9092' }))
})
