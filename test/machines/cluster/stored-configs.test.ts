import t from 'tap'
import { emptyClusterState } from '../../../src/machines/cluster/state.ts'
import { storedBrokerConfig, storedTopicConfig } from '../../../src/machines/cluster/stored-configs.ts'

const atLevel3 = { ...emptyClusterState(), finalizedLevel: 3 }
const below = emptyClusterState()
const needsLevel = { code: 'INVALID_CONFIG', message: /below feature level 3.*lograft cluster upgrade/ }

/** The value, what level 3 stores, and what a lower level stores; null where that refuses it. */
const cases = [
  [storedTopicConfig, 'min.cleanable.dirty.ratio', '1.0E-7', '0.0000001', '0.0000001'],
  [storedTopicConfig, 'min.cleanable.dirty.ratio', '0x1.8p-2', '0.375', '0.375'],
  [storedTopicConfig, 'cleanup.policy', 'compact, delete,compact', 'compact,delete', 'compact,delete'],
  [storedTopicConfig, 'cleanup.policy', '', '', null],
  [storedTopicConfig, 'retention.bytes', '-5', '-5', '-1'],
  [storedTopicConfig, 'local.retention.ms', '1000', '1000', '-2'],
  [storedBrokerConfig, 'log.retention.ms', '-2', '-2', '-1'],
  [storedBrokerConfig, 'log.cleaner.backoff.ms', '0', '0', '1'],
  [
    storedBrokerConfig,
    'log.cleaner.io.max.bytes.per.second',
    '-1',
    '9223372036854775807',
    '9223372036854775807',
  ],
  [storedBrokerConfig, 'message.max.bytes', '+100', '100', '100'],
  [storedBrokerConfig, 'log.cleanup.policy', '', '', null],
  [storedBrokerConfig, 'max.connections', '10', '10', null],
] as const

t.test('below level 3 a value is stored as an earlier release can apply it, or refused', async (t) => {
  for (const [stored, name, value, newest, earlier] of cases) {
    t.equal(stored(atLevel3, name, value), newest, `${name}=${value}`)
    if (earlier === null) t.throws(() => stored(below, name, value), needsLevel)
    else t.equal(stored(below, name, value), earlier)
  }
})
