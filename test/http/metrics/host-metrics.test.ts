import t from 'tap'
import { hostExposition } from '../../../src/http/metrics/host-metrics.ts'
import { exposition, gauge, type Metric } from '../../../src/http/metrics/metric.ts'

t.test('the samples of all brokers follow one header, and any label value stays as it is', async (t) => {
  const metrics: Metric<number>[] = [
    gauge('plain', [], 'Help.', (value) => value),
    gauge('absent', [], 'Help.', () => []),
    gauge('labelled', ['group'], 'Help.', (value) => [[{ group: '$&\n# HELP {a}b' }, value]]),
  ]
  const text = hostExposition([
    { nodeId: 1, restarts: 0, text: exposition(metrics, 5) },
    { nodeId: 1001, restarts: 2, text: null },
    { nodeId: 2001, restarts: 0, text: exposition(metrics, 7) },
  ])
  t.match(text, 'lograft_broker_up{broker="1"} 1\nlograft_broker_up{broker="1001"} 0\n')
  t.match(text, 'lograft_broker_restarts_total{broker="1001"} 2\n')
  t.strictSame(text.slice(text.indexOf('# HELP plain')).split('\n'), [
    '# HELP plain Help.',
    '# TYPE plain gauge',
    'plain{broker="1"} 5',
    'plain{broker="2001"} 7',
    '# HELP absent Help.',
    '# TYPE absent gauge',
    '# HELP labelled Help.',
    '# TYPE labelled gauge',
    'labelled{broker="1",group="$&\\n# HELP {a}b"} 5',
    'labelled{broker="2001",group="$&\\n# HELP {a}b"} 7',
    '',
  ])
})
