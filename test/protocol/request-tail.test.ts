/** Kafka ignores bytes after a request, so clients that send too many have never noticed. */
import t from 'tap'
import { Reader } from '../../src/base/bytes.ts'
import { AlterUserScramCredentials } from '../../src/protocol/apis/alter-user-scram-credentials.ts'

t.test('AlterUserScramCredentials with the surplus byte of librdkafka and @platformatic/kafka', async (t) => {
  const request = Buffer.from([2, 2, 0x75, 2, 0, 1, 0, 0])
  t.strictSame(AlterUserScramCredentials.decodeRequest(new Reader(request), 0), {
    deletions: [{ name: 'u', mechanism: 2 }],
    upsertions: [],
  })
})
