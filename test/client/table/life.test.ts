// @needs previous
// @isolated plants bugs in prototypes
/** Every instance equals a replay of all events, through months of changes. LOGRAFT_TABLE_SEEDS raises the number of seeds. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import type { Client } from '../../../client/client.ts'
import { EventWriters } from '../../../client/table/event-writers.ts'
import { TableModel } from '../../../client/table/table-model.ts'
import { TableSeries } from '../../../client/table/table-series.ts'
import { Transitions } from '../../../client/table/transitions.ts'
import { Snapshots } from '../../../src/broker/snapshots/snapshots.ts'
import { previousRelease } from '../../upgrade/releases.ts'
import { live } from './life.ts'
import { plant } from './plant.ts'

t.setTimeout(600_000)

const { skip, directory } = previousRelease

const previousClient = async (): Promise<typeof Client> =>
  (await import(pathToFileURL(join(directory, 'build/bundle/client/client.js')).href)).Client

for (let seed = 0; seed < Number(process.env.LOGRAFT_TABLE_SEEDS ?? 2); seed++)
  t.test(`seed ${seed}`, { skip }, async (t) => t.resolves(live(seed, await previousClient())))

const bugs: [name: string, seed: number, finding: RegExp, plantIn: (t: Test) => void][] = [
  [
    'a new version replaces the snapshots of the old one',
    0,
    /(ledger|previous client) cannot start/,
    (t) =>
      plant(t, Snapshots.prototype, 'save', async function (save, partition, request) {
        await save(partition, request)
        for (let version = 1; version < request.version; version++)
          await this.retire(partition, { ...request, version })
      }),
  ],
  [
    "old code saves a snapshot over another service's events",
    1,
    /of the ledger has \d+ for/,
    (t) =>
      plant(t, EventWriters.prototype, 'note', function (note, records, model) {
        const needed = note(records, model)
        this.lastForeign = -1
        return needed
      }),
  ],
  [
    'a declaration does not reach old code',
    0,
    /decides on an event that it misreads/,
    (t) =>
      plant(t, TableModel.prototype, 'minVersionOf', function () {
        return { name: this.settings.name, version: 1 }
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
      plant(t, Transitions.prototype, 'restore', async () => undefined)
      plant(t, Snapshots.prototype, 'hold', (hold, partition, terms, use) =>
        hold(partition, { ...terms, fingerprint: '' }, use),
      )
    },
  ],
  [
    'the name that saves last decides where the log starts',
    1,
    /(the projection|previous client) cannot start/,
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
    await t.rejects(live(seed, await previousClient()), finding)
  })
}
