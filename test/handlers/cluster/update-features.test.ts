import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { UpdateFeatures } from '../../../src/protocol/apis/update-features.ts'
import { startHandlers } from '../fixture.ts'

t.test('every feature has one level', async (t) => {
  const { ask } = startHandlers()
  const names = { clientSoftwareName: 'client', clientSoftwareVersion: '1' }
  const transactions = { name: 'transaction.version', minVersion: 2, maxVersion: 2 }
  const finalized = {
    finalizedFeatures: [{ name: 'transaction.version', minVersionLevel: 2, maxVersionLevel: 2 }],
    finalizedFeaturesEpoch: 0,
  }
  const newest = await ask(ApiVersions, 4, names)
  t.match(newest, finalized)
  t.strictSame(newest?.supportedFeatures.map(({ name }) => name).sort(), [
    'group.version',
    'kraft.version',
    'transaction.version',
  ])
  t.match(
    await ask(ApiVersions, 3, names),
    { ...finalized, supportedFeatures: [transactions] },
    'older clients cannot read level 0',
  )

  const update = (version: number, ...updates: [feature: string, maxVersionLevel: number][]) =>
    ask(UpdateFeatures, version, {
      featureUpdates: updates.map(([feature, maxVersionLevel]) => ({ feature, maxVersionLevel })),
    })
  t.match(await update(1, ['transaction.version', 2]), {
    errorCode: 0,
    results: [{ feature: 'transaction.version', errorCode: 0 }],
  })
  t.match(await update(2, ['transaction.version', 2]), { errorCode: 0, errorMessage: null })
  for (const refused of [
    ['transaction.version', 1],
    ['no.such', 1],
  ] as [string, number][]) {
    t.match(await update(2, ['group.version', 0], refused), {
      errorCode: errorCode('INVALID_UPDATE_VERSION'),
      errorMessage: new RegExp(`all features.*version ${refused[1]} for feature ${refused[0]}`),
    })
  }
})
