import t from 'tap'
import { hostPorts, optionsOfBroker, type Remembered } from '../../../../src/tools/cli/start/host-options.ts'
import { brokerOptions, type StartFlags } from '../../../../src/tools/cli/start-options.ts'
import { whole } from '../../../support/whole.ts'

function secondBroker(flags: StartFlags, remembered: Remembered = { voters: [], seeds: [] }) {
  const options = brokerOptions({ dataDir: '/data', ...flags }, {})
  return optionsOfBroker(options, remembered, hostPorts(options, remembered, 2), options.nodeId + 1000)
}

t.test('a standalone host keeps its peer ports on loopback', async (t) => {
  t.match(
    secondBroker({ host: '10.0.0.5', advertised: { host: 'kafka', port: 19_092 } }),
    whole({
      dataDir: /data\/brokers\/1001$/,
      listeners: [{ host: '10.0.0.5', port: 9093, advertised: { host: 'kafka', port: 19_093 } }],
      peerHost: '127.0.0.1',
      peerPort: 10_093,
      voters: [{ id: 1, host: '127.0.0.1', port: 10_092 }],
    }),
  )
})

t.test("in a cluster, a further broker has the same voters, and its first broker's name", async (t) => {
  const voters = [1, 2, 3].map((nodeId) => ({ nodeId, host: `kafka-${nodeId}`, port: 9093 }))
  const set = {
    listeners: 'PLAINTEXT://:9092,OUTSIDE://:9094',
    'advertised.listeners': 'PLAINTEXT://kafka-2:9092,OUTSIDE://example.com:29094',
    'listener.security.protocol.map': 'OUTSIDE:SSL',
  }
  t.match(
    secondBroker({ nodeId: 2, voters, set }),
    whole({
      listeners: [
        { port: 9095, advertised: { host: 'kafka-2', port: 9095 } },
        { port: 9096, advertised: { host: 'example.com', port: 29_096 } },
      ],
      peerAdvertised: 'kafka-2',
      peerPort: 9097,
      voters: [{ id: 1 }, { id: 2 }, { id: 3 }],
    }),
  )
})

t.test('a host that only remembers its cluster is not standalone', async (t) => {
  const seeds = [{ id: 7, host: 'kafka-7', port: 9093 }]
  t.match(
    secondBroker({ host: '10.0.0.5' }, { voters: [], seeds }),
    whole({
      peerHost: '10.0.0.5',
      peerPort: 9095,
      join: [{ host: '10.0.0.5', port: 9093 }],
    }),
  )
})

t.test('ports beyond the last one are refused', async (t) => {
  t.throws(() => secondBroker({ port: 65_535 }), /--brokers 2 would need port 65536/)
})

t.test('the flag overrides the setting, which is checked', async (t) => {
  t.equal(brokerOptions({}, {}).brokers, 1)
  t.equal(brokerOptions({}, { LOGRAFT_LOGRAFT_BROKERS: ' Auto ' }).brokers, 'auto')
  t.equal(brokerOptions({ brokers: 3, set: { 'lograft.brokers': '2' } }, {}).brokers, 3)
  t.throws(
    () => brokerOptions({ set: { 'lograft.brokers': '65' } }, {}),
    /'lograft.brokers': .* from 1 to 64/,
  )
})
