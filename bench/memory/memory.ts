/** What a broker that is given 1 GiB takes with old partitions, with wide idle consumers, and with thousands of slow clients. */
import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { type Benchmark, oneByOne, type Sample, type Scenario } from '../benchmark.ts'
import { buildsOf } from '../builds.ts'
import { inTurns } from '../turns.ts'
import type { Turn, Workload } from './turn.ts'

const turnProgram = fileURLToPath(new URL('turn.ts', import.meta.url))
/** On loopback the kernel would buffer whole responses. A network namespace gets the small buffers of a slow link. */
const slowLink =
  'ip link set lo up && for kind in r w; do echo 4096 32768 65536 >/proc/sys/net/ipv4/tcp_"$kind"mem || exit; done && ip link set lo mtu 1500 && exec "$@"'

export const memory: Benchmark<Scenario & Workload> = {
  summary:
    'memory of a broker with 1 GiB, with partitions of a week, wide idle consumers and 5,000 slow clients',
  flags: ['build', 'node', 'rounds'],
  scenarios: [
    { name: 'week', title: '4,400 partitions of a week', kind: 'week' },
    ...[
      { consumers: 20, maxWaitMs: 500 },
      { consumers: 200, maxWaitMs: 500 },
      { consumers: 800, maxWaitMs: 40_000 },
    ].map((idle) => ({
      name: `idle-${idle.consumers}`,
      title: `${idle.consumers} idle consumers of 2,000 partitions`,
      kind: 'idle' as const,
      idle,
    })),
    { name: 'fetch', title: '5,000 slow consumers', kind: 'fetch' },
    { name: 'fetch-tls', title: '5,000 slow consumers, TLS', kind: 'fetch', usesTls: true },
    { name: 'share', title: '5,000 slow share consumers', kind: 'share' },
    { name: 'produce', title: '5,000 slow producers', kind: 'produce' },
    { name: 'produce-tls', title: '5,000 slow producers, TLS', kind: 'produce', usesTls: true },
  ],
  run: oneByOne((workload, options) =>
    inTurns(buildsOf(options), { rounds: 1, warmsUp: false, ...options }, async ({ executable }) => {
      const turn: Turn = {
        ...workload,
        executable,
        node: options.node ?? process.execPath,
        quick: options.quick,
      }
      const namespace =
        workload.kind === 'week' || workload.kind === 'idle'
          ? []
          : ['unshare', '--map-root-user', '--net', 'sh', '-c', slowLink, 'sh']
      const [command = '', ...args] = [...namespace, process.execPath, turnProgram, JSON.stringify(turn)]
      return JSON.parse(execFileSync(command, args, { encoding: 'utf8' })) as Sample
    }),
  ),
}
