/** Finds SCRAM credentials in the cluster's state, without revealing which users exist. */
import type { Random } from '../io/world.ts'
import type { ScramCredential, ScramState } from '../machines/security/scram-credentials.ts'
import { type ScramMechanism, scramIterations, scramMechanisms, scramSaltOf } from '../protocol/scram.ts'
import { derivedBytes } from './hashing.ts'

/** The part of the cluster's image that is read, each time anew. */
export interface ScramImage {
  readonly scram: ScramState
}

export class ScramStore {
  readonly #image: ScramImage
  /** Used until the cluster has a decoy key. It has no users until then, so decoys may differ between brokers. */
  readonly #localKey: Buffer

  constructor(image: ScramImage, random: Random) {
    this.#image = image
    this.#localKey = random.bytes(32)
  }

  find(mechanism: ScramMechanism, user: string): ScramCredential | undefined {
    return this.#image.scram.credentials[mechanism].get(user)
  }

  /** False for a decoy, and for a credential that has been changed or deleted. */
  isCurrent(credential: ScramCredential): boolean {
    return this.find(credential.mechanism, credential.user)?.storedKey.equals(credential.storedKey) === true
  }

  /**
   * An unknown user gets a credential that no password matches. Its salt is the same on all brokers and at all times,
   * and it has the iterations and the kind of salt of the oldest real one.
   */
  findOrDecoy(mechanism: ScramMechanism, user: string): ScramCredential {
    // It is derived for known users as well, so that both take the same time.
    const decoy = this.#decoy(mechanism, user)
    return this.find(mechanism, user) ?? decoy
  }

  #decoy(mechanism: ScramMechanism, user: string): ScramCredential {
    const { credentials, decoyKey } = this.#image.scram
    const [model] = credentials[mechanism].values()
    const key = decoyKey.length > 0 ? decoyKey : this.#localKey
    const isBinary = model !== undefined && /[^\da-z]/.test(model.salt.toString('latin1'))
    const bytes = derivedBytes(key, `${mechanism} ${user}`, isBinary ? model.salt.length : 32)
    const noKey = Buffer.alloc(scramMechanisms[mechanism].keyBytes)
    return {
      user,
      mechanism,
      iterations: model?.iterations ?? scramIterations.min,
      salt: isBinary ? bytes : scramSaltOf(bytes),
      storedKey: noKey,
      serverKey: noKey,
    }
  }
}
