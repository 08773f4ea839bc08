import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { UpdateFeatures } from '../../../src/protocol/apis/update-features.ts'
import { whole } from '../../support/whole.ts'
import { startHandlers } from '../fixture.ts'

const names = { clientSoftwareName: 'client', clientSoftwareVersion: '1' }

function startAtLevel(level: number, maxLevel = 10) {
  const { ask, broker } = startHandlers()
  const finalized: [number, boolean][] = []
  const finalize = async (to: number, validateOnly: boolean) => void finalized.push([to, validateOnly])
  Object.assign(broker, { features: { level, maxLevel }, finalization: { finalize } })
  const update = (version: number, updates: [string, number][], validateOnly = false) =>
    ask(UpdateFeatures, version, {
      featureUpdates: updates.map(([feature, maxVersionLevel]) => ({ feature, maxVersionLevel })),
      validateOnly,
    })
  return { ask, update, finalized }
}

t.test('ApiVersions lists the supported ranges and the finalized levels', async (t) => {
  const { ask } = startAtLevel(9)
  const newest = await ask(ApiVersions, 4, names)
  t.strictSame(newest?.finalizedFeatures, [
    { name: 'group.version', minVersionLevel: 1, maxVersionLevel: 1 },
    { name: 'lograft.version', minVersionLevel: 9, maxVersionLevel: 9 },
    { name: 'share.version', minVersionLevel: 2, maxVersionLevel: 2 },
    { name: 'transaction.version', minVersionLevel: 2, maxVersionLevel: 2 },
  ])
  t.strictSame(
    newest?.supportedFeatures.map(({ name }) => name),
    ['group.version', 'kraft.version', 'lograft.version', 'share.version', 'transaction.version'],
  )
  t.strictSame(
    (await ask(ApiVersions, 3, names))?.supportedFeatures,
    [
      { name: 'lograft.version', minVersion: 1, maxVersion: 10 },
      { name: 'transaction.version', minVersion: 2, maxVersion: 2 },
    ],
    'older clients cannot read level 0',
  )
  const higher = await startAtLevel(10).ask(ApiVersions, 4, names)
  t.ok(Number(higher?.finalizedFeaturesEpoch) > Number(newest?.finalizedFeaturesEpoch))
})

t.test(
  'UpdateFeatures finalizes lograft.version and accepts the current level of other features',
  async (t) => {
    const { update, finalized } = startAtLevel(9)
    t.match(
      await update(1, [['transaction.version', 2]]),
      whole({
        errorCode: 0,
        results: [{ feature: 'transaction.version', errorCode: 0 }],
      }),
    )
    t.strictSame(finalized, [])
    t.match(await update(2, [['lograft.version', 10]], true), { errorCode: 0, errorMessage: null })
    t.match(await update(0, [['lograft.version', 10]]), { errorCode: 0 })
    t.strictSame(finalized, [
      [10, true],
      [10, false],
    ])
  },
)

t.test('one invalid update refuses all', async (t) => {
  const { update, finalized } = startAtLevel(9)
  for (const [feature, level] of [
    ['transaction.version', 1],
    ['no.such', 1],
  ] as const) {
    t.match(
      await update(2, [
        ['lograft.version', 10],
        [feature, level],
      ]),
      {
        errorCode: errorCode('INVALID_UPDATE_VERSION'),
        errorMessage: new RegExp(`version ${level} for feature ${feature}`),
      },
    )
  }
  t.match(await update(2, [['lograft.version', 1]]), { errorMessage: /cannot be lowered/ })
  t.match(await update(2, [['lograft.version', 11]]), { errorMessage: /only supports versions 1-10/ })
  t.match(
    await update(2, [
      ['lograft.version', 10],
      ['lograft.version', 9],
    ]),
    { errorCode: errorCode('INVALID_REQUEST') },
  )
  t.strictSame(finalized, [])
})

t.test('a script may ask for share.version 1, although the cluster is at 2', async (t) => {
  const { update } = startAtLevel(9)
  for (const version of [1, 2]) t.match(await update(2, [['share.version', version]]), { errorCode: 0 })
  t.match(await update(2, [['share.version', 0]]), { errorMessage: /cannot be lowered/ })
})
