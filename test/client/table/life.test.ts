// @needs previous
// @isolated plants bugs in prototypes
/** Every instance equals a replay of all events, through months of changes. LOGRAFT_TABLE_SEEDS raises the number of seeds. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import type { Client } from '../../../client/client.ts'
import { TableSeries } from '../../../client/table/table-series.ts'
import { Snapshots } from '../../../src/broker/snapshots/snapshots.ts'
import { release } from '../../upgrade/releases.ts'
import { live } from './life.ts'
import { plant } from './plant.ts'

t.setTimeout(600_000)

/** The last release whose snapshots had no names. */
const { directory, skip } = release('e5a44734')

async function oldClient(): Promise<typeof Client> {
  const module: { Client: typeof Client } = await import(
    pathToFileURL(join(directory, 'build/bundle/client/client.js')).href
  )
  return module.Client
}

for (let seed = 0; seed < Number(process.env.LOGRAFT_TABLE_SEEDS ?? 2); seed++)
  t.test(`seed ${seed}`, { skip }, async (t) => t.resolves(live(seed, await oldClient())))

const bugs: [name: string, seed: number, finding: RegExp, plantIn: (t: Test) => void][] = [
  [
    'a new version replaces the snapshots of the old one',
    0,
    /the rolled-back ledger cannot start/,
    (t) =>
      plant(t, Snapshots.prototype, 'save', async function (save, partition, request) {
        await save(partition, request)
        for (let version = 1; version < request.version; version++)
          await this.retire(partition, { ...request, version })
      }),
  ],
  [
    "a second service saves under the first one's name",
    0,
    /of the ledger has \d+ for/,
    (t) => {
      plant(t, TableSeries.prototype, 'objectionTo', (objectionTo, header) =>
        objectionTo(header)?.includes('initial') ? null : objectionTo(header),
      )
      plant(t, Snapshots.prototype, 'hold', (hold, partition, terms, use) =>
        hold(partition, { ...terms, fingerprint: '' }, use),
      )
    },
  ],
  [
    'the name that saves last decides where the log starts',
    1,
    /(the projection|the old client) cannot start/,
    (t) =>
      plant(t, Snapshots.prototype, 'save', async function (save, partition, request) {
        await save(partition, request)
        if (request.name === 'balances') await this.retire(partition, { name: 'counts', version: -1 })
      }),
  ],
]

for (const [name, seed, finding, plantIn] of bugs) {
  t.test(`the life shows that ${name}`, { skip }, async (t) => {
    plantIn(t)
    await t.rejects(live(seed, await oldClient()), finding)
  })
}
