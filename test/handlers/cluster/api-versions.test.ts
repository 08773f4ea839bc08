import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { apiVersionsHandler } from '../../../src/handlers/cluster/api-versions.ts'
import type { ApiHandler } from '../../../src/handlers/handler.ts'
import { apiHandlers } from '../../../src/handlers/table.ts'
import { ApiVersions } from '../../../src/protocol/apis/api-versions.ts'
import { startHandlers } from '../fixture.ts'

t.test('ApiVersions names the served versions', async (t) => {
  const { ask } = startHandlers()
  const softwareName = { clientSoftwareName: 'some-client', clientSoftwareVersion: '1.2.3' }
  for (const version of [0, 1, 2, 3, 4]) {
    const answer = await ask(ApiVersions, version, softwareName)
    t.equal(answer?.errorCode, 0)
    t.same(
      answer?.apiKeys.map((range) => range.apiKey),
      apiHandlers.map(({ api }) => api.key).sort((a, b) => a - b),
      `v${version}`,
    )
    t.match(
      answer?.apiKeys[0],
      { apiKey: 0, minVersion: 0, maxVersion: 13 },
      'old librdkafka compresses only from 0',
    )
  }
  t.equal(new Set(apiHandlers.map(({ api }) => api.key)).size, apiHandlers.length, 'each API once')
  const served: readonly ApiHandler[] = [apiVersionsHandler(() => served)]
  const few = startHandlers({ handlers: served })
  t.same((await few.ask(ApiVersions, 0, {}))?.apiKeys, [{ apiKey: 18, minVersion: 0, maxVersion: 4 }])
  for (const clientSoftwareName of ['', '-x', 'x ', 'naïve']) {
    t.match(await ask(ApiVersions, 3, { ...softwareName, clientSoftwareName }), {
      errorCode: errorCode('INVALID_REQUEST'),
    })
  }
})
