// @needs previous
/** At a level that the previous release supports, this one stores exactly the configs and values that it stores. */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import type { Row } from '../../src/config/row.ts'
import { type ParsedValue, textOf } from '../../src/config/values.ts'
import { type StoredRow, storedRows } from '../config/stored-rows.ts'
import { root } from '../runner/tiers.ts'
import { previousRelease } from './releases.ts'

type Machine = typeof import('../../src/machines/cluster/features.ts') &
  typeof import('../../src/machines/cluster/group-configs.ts') &
  typeof import('../../src/machines/cluster/state.ts') &
  typeof import('../../src/machines/cluster/stored-configs.ts')

/** @param directory has the modules of `src`, with the `extension` in which the checkout runs them */
async function machineOf(directory: string, extension: string): Promise<Machine> {
  const modules = ['features', 'group-configs', 'state', 'stored-configs'].map(
    (name) => import(pathToFileURL(join(directory, `machines/cluster/${name}${extension}`)).href),
  )
  return Object.assign({}, ...(await Promise.all(modules)))
}

function stores(machine: Machine, level: number, { resource, name }: StoredRow, value: string): boolean {
  const state = { ...machine.emptyClusterState(), finalizedLevel: level }
  const command = { groupId: 'g', groupsMax: 1, remove: [], replace: false, validateOnly: true }
  try {
    if (resource === 'broker') machine.storedBrokerConfig(state, name, value)
    else if (resource === 'topic') machine.storedTopicConfig(state, name, value)
    else
      machine.alterGroupConfigs(state, {
        ...command,
        type: 'alterGroupConfigs',
        set: new Map([[name, value]]),
      })
    return true
  } catch (error) {
    // Each build has its own class.
    if (error instanceof Error && error.constructor.name === 'Refused') return false
    throw error
  }
}

function valuesOf(row: Row<unknown>): string[] {
  const choices = row.type === 'boolean' ? [true, false] : (row.oneOf ?? [row.min, row.max, row.negative])
  return [row.default as ParsedValue, ...choices].filter((value) => value !== undefined).map(textOf)
}

t.test(
  'both releases store the same configs at each common level',
  { skip: previousRelease.skip },
  async (t) => {
    const current = await machineOf(join(root, 'src'), '.ts')
    const previous = await machineOf(join(previousRelease.directory, 'build/src'), '.js')
    for (let level = current.baseLevel; level <= previous.newestLevel; level++) {
      const storedBy = (machine: Machine): string[] =>
        storedRows.flatMap((config) =>
          valuesOf(config.row)
            .filter((value) => stores(machine, level, config, value))
            .map((value) => `${config.resource} ${config.name}=${value}`),
        )
      const [now, before] = [storedBy(current), storedBy(previous)]
      t.ok(before.includes('topic cleanup.policy=compact'))
      t.strictSame(
        now.filter((one) => !before.includes(one)),
        [],
        `these need a \`since\` or \`valuesSince\` above ${level}`,
      )
      t.strictSame(
        before.filter((one) => !now.includes(one)),
        [],
        `these were released at level ${level}`,
      )
    }
  },
)
