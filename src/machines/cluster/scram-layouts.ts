/** The layouts of the commands and changes of SCRAM credentials. */
import { unpooledCopy } from '../../base/buffer-pool.ts'
import { array, bool, bytes, type Decoded, layout, struct } from '../../protocol/notation.ts'
import {
  type ScramCredential,
  scramCredentialOf,
  scramCredentialShape,
  scramNameShape,
  withMechanismName,
  withMechanismType,
} from '../security/scram-credentials.ts'
import type { SetScramCredentials } from './commands.ts'

const v0 = { versions: [0, 0], flexible: 0 } as const

const changeShape = { credential: struct(scramCredentialShape), decoyKey: bytes } as const
const commandShape = {
  credentials: array(scramCredentialShape),
  isInitial: bool,
  freshDecoyKey: bytes,
} as const

/** For both the command and the change. */
export const scramDeletionLayout = {
  layout: layout(scramNameShape, v0),
  toWire: withMechanismType,
  fromWire: withMechanismName<Decoded<typeof scramNameShape>>,
}

export const scramCredentialSetLayout = {
  layout: layout(changeShape, v0),
  toWire: (change: { readonly credential: ScramCredential }) => ({
    ...change,
    credential: withMechanismType(change.credential),
  }),
  fromWire: ({ credential, decoyKey }: Decoded<typeof changeShape>) => ({
    credential: scramCredentialOf(credential),
    decoyKey: unpooledCopy(decoyKey),
  }),
}

export const setScramCredentialsLayout = {
  layout: layout(commandShape, v0),
  toWire: (command: SetScramCredentials) => ({
    ...command,
    credentials: command.credentials.map(withMechanismType),
  }),
  fromWire: ({ credentials, isInitial, freshDecoyKey }: Decoded<typeof commandShape>) => ({
    credentials: credentials.map(scramCredentialOf),
    isInitial,
    freshDecoyKey: Buffer.from(freshDecoyKey),
  }),
}
