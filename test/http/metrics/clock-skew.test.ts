import t from 'tap'
import type { StartOptions } from '../../../src/main.ts'
import { SimulatedCluster } from '../../support/simulated-cluster.ts'

t.test('lograft_clock_skew_seconds has the sign and size of the skew of each peer', (t) =>
  SimulatedCluster.run({ brokers: 3 }, async (cluster) => {
    let scrape = async (): Promise<string> => ''
    const supervision: Partial<StartOptions['supervision']> = {
      serving: (served) => {
        scrape = served.scrape
      },
    }
    await Promise.all([
      cluster.machine(1).serve({ supervision: supervision as NonNullable<StartOptions['supervision']> }),
      cluster.start(2, 3),
    ])
    const skews = async (): Promise<string[]> => {
      await cluster.pass(3000)
      const samples = (await scrape()).matchAll(/^lograft_clock_skew_seconds\{peer="(\d)"\} (\S+)$/gm)
      return [...samples].map(([, peer, seconds]) => `${peer}: ${Math.round(Number(seconds))}`).sort()
    }
    t.strictSame(await skews(), ['2: 0', '3: 0'])
    cluster.machine(2).jumpClock(90_000)
    cluster.machine(3).jumpClock(-30_000)
    t.strictSame(await skews(), ['2: 90', '3: -30'])
  }),
)
