/**
 * SASL exchanges with a whole broker: each mechanism, with and without headers (SaslHandshake v1 and v0), with
 * changed messages and frames, and again on a connection that has authenticated. An unchanged exchange succeeds,
 * no exchange without the right password does, and no event holds the password.
 */
import assert from 'node:assert/strict'
import { pbkdf2Sync } from 'node:crypto'
import { Reader } from '../../../src/base/bytes.ts'
import { Metadata } from '../../../src/protocol/apis/metadata.ts'
import { SaslAuthenticate } from '../../../src/protocol/apis/sasl-authenticate.ts'
import { SaslHandshake } from '../../../src/protocol/apis/sasl-handshake.ts'
import { decodeResponseHeader } from '../../../src/protocol/header.ts'
import type { AnyApi, RequestInput, ResponseOf } from '../../../src/protocol/notation.ts'
import {
  clientProof,
  parseServerFirst,
  type ScramMechanism,
  scramMechanisms,
} from '../../../src/protocol/scram.ts'
import { type Client, frameOf } from '../../server/fixture.ts'
import { Node } from '../../support/node.ts'
import { assertNoBug, inTime } from '../broker-checks.ts'
import type { FuzzCase } from '../fuzz-case.ts'
import { mutateRequest, mutateText, repeatedly, sized } from '../mutations.ts'

const password = 'correct-horse'
const mechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'] as const
const modules = 'org.apache.kafka.common.security'
const settings = {
  listeners: 'SASL_PLAINTEXT://127.0.0.1:9092',
  'sasl.enabled.mechanisms': mechanisms.join(),
  'listener.name.sasl_plaintext.plain.sasl.jaas.config': `${modules}.plain.PlainLoginModule required user_alice="${password}";`,
  'listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config': `${modules}.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="alice";`,
  'lograft.scram.initial.users': ['256', '512']
    .map((bits) => `SCRAM-SHA-${bits}=[name=alice,password=${password}]`)
    .join(),
  'connection.failed.authentication.delay.ms': 0,
  'connections.max.reauth.ms': 1e12,
}
const tokens = [
  ',',
  '=',
  '=2C',
  '=3',
  '\0',
  '\x01',
  'n,',
  'y,',
  'p=',
  'a=bob',
  'm=',
  'r=',
  'c=',
  'auth=Bearer ',
  '.',
  '"',
  '{',
  '[',
  'null',
  '1e999',
]
const saltedPasswords = new Map<string, Buffer>()

export async function fuzzSasl(fuzz: FuzzCase): Promise<void> {
  const node = new Node({ settings })
  await inTime(node, 'the start', node.start())
  for (let count = 0; count < 150; count++) {
    const { frames } = await node.connect()
    const mechanism = fuzz.pick(mechanisms)
    const isRight = mechanism === 'OAUTHBEARER' || fuzz.chance(0.7)
    const exchange = new Exchange(fuzz, frames)
    const run = async () => {
      for (let times = fuzz.pick([1, 1, 2]); times > 0; times--)
        await exchange.authenticate(mechanism, isRight ? password : 'wrong')
      return await exchange.isServed()
    }
    const isServed = await inTime(node, 'the exchange', run())
    if (!isRight) assert.ok(!isServed, 'a client without the password is served')
    if (isRight && !exchange.isMutated) assert.ok(isServed, 'a valid exchange fails')
    fuzz.count(`${mechanism} ${isServed ? 'accepted' : 'rejected'}`)
    frames.end()
    assert.ok(!JSON.stringify(node.events).includes(password), 'an event holds the password')
    assertNoBug(node)
  }
  const { broker } = node
  await inTime(node, 'the shutdown', node.stop())
  assert.equal(broker.figures().requestBytes, 0, 'memory of requests is released')
}

class Exchange {
  readonly fuzz: FuzzCase
  readonly client: Client
  isMutated = false
  #isRaw = false
  #isFirst = true
  readonly #sent: string[] = []

  constructor(fuzz: FuzzCase, client: Client) {
    this.fuzz = fuzz
    this.client = client
    fuzz.input = () => this.#sent.join(' ')
  }

  async authenticate(mechanism: (typeof mechanisms)[number], secret: string): Promise<void> {
    // Only version 1 can authenticate again.
    this.#isRaw = this.#isFirst && this.fuzz.chance(0.3)
    this.#isFirst = false
    await this.#ask(SaslHandshake, this.#isRaw ? 0 : 1, {
      mechanism: this.#maybeMutated(mechanism, 0.03).slice(0, 10_000),
    })
    if (mechanism === 'PLAIN') await this.#step(`\0alice\0${secret}`)
    else if (mechanism === 'OAUTHBEARER') await this.#step(`n,,\x01auth=Bearer ${this.#token()}\x01\x01`)
    else await this.#scram(mechanism, secret)
  }

  async isServed(): Promise<boolean> {
    this.client.ask(Metadata, 4, { topics: [], allowAutoTopicCreation: false }, 77)
    for (let frame = await this.client.frame(); frame !== null; frame = await this.client.frame()) {
      if (frame.length >= 4 && frame.readInt32BE(0) === 77) return true
    }
    return false
  }

  async #scram(mechanism: ScramMechanism, secret: string): Promise<void> {
    const first = `n=alice,r=${this.fuzz.bytes(9).toString('hex')}`
    const challenge = await this.#step(`n,,${first}`)
    const parsed = parseServerFirst(challenge)
    if (parsed === null) return
    const { hash, keyBytes } = scramMechanisms[mechanism]
    const key = `${mechanism} ${secret} ${parsed.salt.toString('hex')}`
    const salted =
      saltedPasswords.get(key) ?? pbkdf2Sync(secret, parsed.salt, parsed.iterations, keyBytes, hash)
    if (saltedPasswords.size < 1000) saltedPasswords.set(key, salted)
    // A change before the proof is computed gets past its verification.
    const final = this.#maybeMutated(`c=biws,r=${parsed.nonce}`, 0.15)
    await this.#step(
      `${final},p=${clientProof(mechanism, salted, [first, challenge, final].join()).toString('base64')}`,
    )
  }

  #token(): string {
    const parts = ['{"alg":"none"}', '{"sub":"alice","iat":1600000000,"exp":4000000000}']
    return `${parts.map((json) => Buffer.from(this.#maybeMutated(json, 0.2)).toString('base64url')).join('.')}.`
  }

  async #step(message: string): Promise<string> {
    const authBytes = Buffer.from(this.#maybeMutated(message, 0.3))
    if (this.#isRaw) return String(await this.#send(authBytes))
    const response = await this.#ask(SaslAuthenticate, this.fuzz.below(SaslAuthenticate.max + 1), {
      authBytes,
    })
    return String(response?.authBytes)
  }

  async #ask<A extends AnyApi>(
    api: A,
    version: number,
    request: RequestInput<A>,
  ): Promise<ResponseOf<A> | null> {
    const { fuzz } = this
    const valid = frameOf(api, version, request).subarray(4)
    if (fuzz.chance(0.05)) {
      this.isMutated = true
      await this.#send(mutateRequest(fuzz, valid, api, version))
      return null
    }
    const frame = await this.#send(valid)
    // After a changed request the broker may expect and send other frames than this client does.
    if (frame === null || (this.isMutated && frame.indexOf(Buffer.alloc(4)) !== 0)) return null
    const reader = new Reader(frame)
    decodeResponseHeader(reader, api.responseHeaderVersion(version))
    return api.decodeResponse(reader, version) as ResponseOf<A>
  }

  #send(frame: Buffer): Promise<Buffer | null> {
    this.#sent.push(JSON.stringify(frame.toString('latin1', 0, 200)))
    this.client.write(sized(frame))
    return this.client.frame()
  }

  #maybeMutated(text: string, probability: number): string {
    const { fuzz } = this
    if (!fuzz.chance(probability)) return text
    this.isMutated = true
    return repeatedly(fuzz, text, (one) => mutateText(fuzz, one, tokens))
  }
}
