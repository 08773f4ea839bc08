/** `lograft user ...` */

import type { Admin, ScramUser } from '../../../../client/client.ts'
import { describeUser, setPassword } from '../../../operations/users.ts'
import type { ScramMechanism } from '../../../protocol/scram.ts'
import { type ConfirmFlags, confirmOnCluster } from '../confirm.ts'
import { CommandError } from '../errors.ts'
import { readNewPassword } from '../password-input.ts'
import { print, printJson, printTable } from '../terminal.ts'
import { type ClientFlags, withClient } from '../with-client.ts'

interface MechanismFlags extends ClientFlags {
  readonly mechanism?: ScramMechanism
}

interface PasswordFlags extends MechanismFlags {
  readonly iterations?: number
  readonly passwordFile?: string
}

export function runUserCreate(user: string, flags: PasswordFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const admin = client.admin()
    const { mechanism, iterations } = flags
    const found = await describeUser(admin, user, mechanism)
    if (found.credentials.length > 0)
      throw new CommandError(`user ${user} exists: change its password with lograft user set-password`)
    const password = await readNewPassword(flags.passwordFile)
    const mechanisms = await setPassword(admin, found, {
      password,
      mechanisms: mechanism && [mechanism],
      iterations,
    })
    await report(user, 'created', mechanisms, flags)
  })
}

export function runUserSetPassword(user: string, flags: PasswordFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const admin = client.admin()
    const found = await existingUser(admin, user, flags)
    const password = await readNewPassword(flags.passwordFile)
    const mechanisms = await setPassword(admin, found, { password, iterations: flags.iterations })
    await report(user, 'changed', mechanisms, flags)
  })
}

export function runUserDelete(user: string, flags: MechanismFlags & ConfirmFlags): Promise<void> {
  return withClient(flags, async (client, _, { sasl }) => {
    const admin = client.admin()
    const mechanisms = (await existingUser(admin, user, flags)).credentials.map(({ mechanism }) => mechanism)
    await confirmOnCluster(`delete the password of user ${user} for ${mechanisms.join(' and ')}?`, flags)
    // A user who deletes itself loses its connections with the credential in use, so that one goes last.
    const inOrder = mechanisms.toSorted(
      (a, b) => Number(a === sasl?.mechanism) - Number(b === sasl?.mechanism),
    )
    for (const mechanism of inOrder) await admin.deleteScramCredential({ user, mechanism })
    await report(user, 'deleted', mechanisms, flags)
  })
}

/** @param names null for all users */
export function runUserDescribe(names: readonly string[] | null, flags: ClientFlags): Promise<void> {
  return withClient(flags, async (client) => {
    const users = await client.admin().describeUserScramCredentials(names)
    if (flags.json === true) {
      for (const user of users) await printJson(user)
      return
    }
    if (users.length === 0) return print('no users')
    return printTable(
      ['USER', 'MECHANISM', 'ITERATIONS'],
      users.flatMap(({ user, credentials }) =>
        credentials.map((one) => [user, one.mechanism, one.iterations]),
      ),
    )
  })
}

async function existingUser(admin: Admin, user: string, flags: MechanismFlags): Promise<ScramUser> {
  const found = await describeUser(admin, user, flags.mechanism)
  if (found.credentials.length > 0) return found
  throw new CommandError(
    `user ${user} has no ${flags.mechanism ?? 'SCRAM'} credential: lograft user list shows all users`,
  )
}

function report(
  user: string,
  what: 'created' | 'changed' | 'deleted',
  mechanisms: readonly string[],
  flags: ClientFlags,
): Promise<void> {
  if (flags.json === true) return printJson({ user, mechanisms, [what]: true })
  return print(`user ${user} ${what} (${mechanisms.join(', ')})`)
}
