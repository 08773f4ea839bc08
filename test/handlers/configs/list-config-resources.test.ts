import t from 'tap'
import { errorCode } from '../../../src/base/error-codes.ts'
import { ListConfigResources } from '../../../src/protocol/apis/list-config-resources.ts'
import { whole } from '../../support/whole.ts'
import { startHandlers } from '../fixture.ts'

t.test('ListConfigResources lists topics, brokers and their loggers', async (t) => {
  const { ask } = startHandlers()
  const list = async (resourceTypes: number[]) => {
    const answer = await ask(ListConfigResources, 1, { resourceTypes })
    return answer?.configResources.map((row) => `${row.resourceType} ${row.resourceName}`)
  }
  t.same(await list([]), ['2 events', '2 __consumer_offsets', '4 2', '8 2'])
  t.same(await list([4]), ['4 2'])
  t.same(await list([16, 32]), [])
  t.match(await ask(ListConfigResources, 1, { resourceTypes: [3] }), {
    errorCode: errorCode('UNSUPPORTED_VERSION'),
  })
  t.match(
    await ask(ListConfigResources, 0, {}),
    whole({ errorCode: 0, configResources: [] }),
    'client metrics',
  )
})
