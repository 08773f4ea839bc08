/** AlterUserScramCredentials. As in Kafka, a request changes one credential of each user. @source KIP-554 */

import { unpooledCopy } from '../../base/buffer-pool.ts'
import { Refused } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import { checkScramUser } from '../../machines/cluster/scram.ts'
import { onCluster } from '../../protocol/acl.ts'
import { AlterUserScramCredentials } from '../../protocol/apis/alter-user-scram-credentials.ts'
import type { RequestOf } from '../../protocol/notation.ts'
import { scramKeys, scramMechanismOfType } from '../../protocol/scram.ts'
import { accessTo } from '../access.ts'
import { handler } from '../handler.ts'
import { catchRefused, distinct, mapBounded, noError } from '../request-parts.ts'

type Alteration = RequestOf<typeof AlterUserScramCredentials>['deletions' | 'upsertions'][number]

const access = accessTo(AlterUserScramCredentials).whole(
  () => onCluster('Alter'),
  (error, { deletions, upsertions }) => {
    const users = new Set([...deletions, ...upsertions].map(({ name }) => name))
    return { results: [...users].sort().map((user) => ({ user, ...error })) }
  },
)

export const alterUserScramCredentialsHandler = handler(
  AlterUserScramCredentials,
  access,
  async (request, { broker }) => {
    const alterations = distinct<Alteration>(
      [...request.deletions, ...request.upsertions],
      ({ name }) => name,
    )
    const results = await mapBounded(alterations, ({ part, isRepeated }) =>
      catchRefused(
        async () => {
          if (isRepeated)
            throw new Refused(
              'DUPLICATE_RESOURCE',
              'A user credential cannot be altered twice in the same request',
            )
          await alter(broker, part)
          return { user: part.name, ...noError }
        },
        (error) => ({ user: part.name, ...error }),
      ),
    )
    return { results }
  },
)

async function alter({ controller }: Broker, alteration: Alteration): Promise<void> {
  const user = alteration.name
  checkScramUser(user)
  const mechanism = scramMechanismOfType(alteration.mechanism)
  if (mechanism === undefined) throw new Refused('UNSUPPORTED_SASL_MECHANISM', 'Unknown SCRAM mechanism')
  if (!('salt' in alteration)) {
    await controller.deleteScramCredential({ user, mechanism })
    return
  }
  const { iterations, salt, saltedPassword } = alteration
  if (saltedPassword.length === 0)
    throw new Refused('UNACCEPTABLE_CREDENTIAL', 'Salted password must not be empty')
  const credential = {
    user,
    mechanism,
    iterations,
    salt: unpooledCopy(salt),
    ...scramKeys(mechanism, saltedPassword),
  }
  await controller.setScramCredentials({ credentials: [credential], isInitial: false })
}
