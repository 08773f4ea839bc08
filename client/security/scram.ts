/**
 * The client's side of SCRAM.
 * @source RFC 5802, KIP-84
 */
import { pbkdf2, randomBytes, timingSafeEqual } from 'node:crypto'
import {
  clientProof,
  escapeSaslName,
  parseServerFirst,
  type ScramMechanism,
  type ServerFirst,
  scramIterations,
  scramKeys,
  scramMechanisms,
  scramSaltOf,
  serverSignature,
} from '../../src/protocol/scram.ts'
import { AuthenticationFailed } from '../base/security-errors.ts'
import type { Exchange, Mechanism, SaslPeer } from './mechanism.ts'

/** Other brokers allow more than Kafka does. This many take about a second of a thread. */
const iterationsMax = 1_000_000

/** No channel binding and no authorization id. */
const gs2Header = 'n,,'

export class Scram implements Mechanism {
  readonly name: ScramMechanism
  readonly #username: string
  readonly #password: string
  /** All brokers of a cluster have the same salt, until the password is set again. */
  #salted: { readonly parameters: string; readonly password: Promise<Buffer> } | null = null

  constructor(name: ScramMechanism, username: string, password: string) {
    this.name = name
    this.#username = username
    this.#password = password
  }

  async prepare(address: string): Promise<Exchange> {
    return (broker) => this.#exchange(address, broker)
  }

  async #exchange(address: string, broker: SaslPeer): Promise<void> {
    const distrust = (why: string) =>
      new AuthenticationFailed(address, why, { advice: 'check that the address is that of your cluster' })
    const nonce = randomBytes(24).toString('hex')
    const first = `n=${escapeSaslName(this.#username)},r=${nonce}`
    const challenge = await broker.send(gs2Header + first)
    const server = parseServerFirst(challenge)
    if (server === null) throw distrust('its first SCRAM message is malformed')
    if (!server.nonce.startsWith(nonce)) throw distrust("its SCRAM nonce does not start with the client's")
    // A proof with few iterations would make it cheap to guess the password.
    if (server.iterations < scramIterations.min || server.iterations > iterationsMax) {
      const range = `${scramIterations.min} to ${iterationsMax}`
      throw distrust(`it asks for ${server.iterations} SCRAM iterations, and this client accepts ${range}`)
    }
    const salted = await this.#saltedPassword(server)
    const final = `c=${Buffer.from(gs2Header).toString('base64')},r=${server.nonce}`
    const authMessage = `${first},${challenge},${final}`
    const proof = clientProof(this.name, salted, authMessage).toString('base64')
    const [outcome = ''] = (await broker.send(`${final},p=${proof}`)).split(',')
    if (outcome.startsWith('e=')) throw new AuthenticationFailed(address, outcome.slice(2))
    const expected = serverSignature(this.name, scramKeys(this.name, salted).serverKey, authMessage)
    const received = Buffer.from(outcome.startsWith('v=') ? outcome.slice(2) : '', 'base64')
    if (received.length !== expected.length || !timingSafeEqual(received, expected))
      throw distrust('its SCRAM signature is wrong, so it does not know the password')
  }

  #saltedPassword({ salt, iterations }: ServerFirst): Promise<Buffer> {
    const parameters = `${iterations} ${salt.toString('hex')}`
    if (this.#salted?.parameters === parameters) return this.#salted.password
    const password = saltPassword(this.name, this.#password, { salt, iterations })
    this.#salted = { parameters, password }
    return password
  }
}

/** Runs on the thread pool. */
export function saltPassword(
  mechanism: ScramMechanism,
  password: string,
  { salt, iterations }: Pick<ServerFirst, 'salt' | 'iterations'>,
): Promise<Buffer> {
  const { hash, keyBytes } = scramMechanisms[mechanism]
  return new Promise((resolve, reject) => {
    pbkdf2(password, salt, iterations, keyBytes, hash, (error, key) => (error ? reject(error) : resolve(key)))
  })
}

export function newScramSalt(): Buffer {
  return scramSaltOf(randomBytes(32))
}
