/**
 * The text that operators write: JAAS, properties files, listeners, SCRAM users and principal mapping rules. Each
 * is parsed, or rejected with an error that does not quote a password.
 */
import assert from 'node:assert/strict'
import { Refused } from '../../../src/base/errors.ts'
import { parseJaasConfig, parseJaasFile } from '../../../src/config/jaas.ts'
import { clientListeners } from '../../../src/config/listeners.ts'
import { PrincipalRules } from '../../../src/config/principal-rules.ts'
import { parseProperties } from '../../../src/config/properties.ts'
import { decodeText, InvalidText } from '../../../src/io/text-encoding.ts'
import { parseScramUsers } from '../../../src/security/authentication/configured-users.ts'
import { settingsOf } from '../../support/settings.ts'
import type { FuzzCase } from '../fuzz-case.ts'
import { mutateBytes, mutateText, repeatedly } from '../mutations.ts'

interface Grammar {
  readonly valid: string
  readonly tokens: readonly string[]
  parse(text: string, fuzz: FuzzCase): unknown
}

const password = 'hunter2'
const loginModule = `org.example.PlainLoginModule required /* users */ user_alice="${password}" debug=true // note\n user_bob='a\\"\\101';`
const jaasTokens = [...'{};="\'\\', '/*', '*/', '//', 'required', 'a']
const addressTokens = [...',:[]%', '://', 'SSL', '65536', '0']
const protocols = 'IN:PLAINTEXT,OUT:SASL_PLAINTEXT'
const listeners = 'IN://localhost:9092,OUT://[::1]:9093'
const listenersOf = (values: Record<string, string>) =>
  clientListeners(settingsOf({ listeners, 'listener.security.protocol.map': protocols, ...values }))

const grammars: Record<string, Grammar> = {
  'JAAS value': { valid: loginModule, tokens: jaasTokens, parse: parseJaasConfig },
  'JAAS file': {
    valid: `KafkaServer {\n${loginModule}\n};\nother { a optional; };`,
    tokens: jaasTokens,
    parse: parseJaasFile,
  },
  properties: {
    valid: '# note\nlog.retention.ms = 1000\r\n! note\nkey\\ one:a\\\n  b\\u00e9\\t\n',
    tokens: [...'=:#!\\', '\\u', '\\u12', '\\\n'],
    parse(text, fuzz) {
      const bytes = Buffer.from(fuzz.pick(['', '\ufeff']) + text, fuzz.pick(['utf8', 'utf16le'] as const))
      return parseProperties(decodeText(fuzz.chance(0.2) ? mutateBytes(fuzz, bytes) : bytes))
    },
  },
  listeners: { valid: listeners, tokens: addressTokens, parse: (text) => listenersOf({ listeners: text }) },
  'advertised listeners': {
    valid: listeners,
    tokens: addressTokens,
    parse: (text) => listenersOf({ 'advertised.listeners': text }),
  },
  'protocol map': {
    valid: protocols,
    tokens: addressTokens,
    parse: (text) => listenersOf({ 'listener.security.protocol.map': text }),
  },
  'SCRAM users': {
    valid: `SCRAM-SHA-256=[name=alice,password=${password}],SCRAM-SHA-512=[name=bob,iterations=8192,password="a,]"]`,
    tokens: [...',=[]"', 'name=', 'salt=', 'iterations=', 'saltedpassword='],
    parse: (text) => parseScramUsers('lograft.scram.initial.users', text),
  },
  'principal rules': {
    valid: 'RULE:^CN=(.*?),OU=Service.*$/$1/L, RULE:(?i)^cn=(?<name>[^,]*)\\/x$/$1@\\$/U,DEFAULT',
    tokens: [...'/\\,()[]$', 'RULE:', 'DEFAULT', '$9', '${', '\\p'],
    parse(text) {
      const rules = new PrincipalRules(settingsOf({ 'ssl.principal.mapping.rules': text }).ofListener('SSL'))
      return ['CN=alice,OU=Service,O=Acme', 'CN=a/x', ''].map((subject) => rules.principalOf(subject))
    },
  },
}

/** Linear time for the longest input is some milliseconds. */
const cpuMsMax = 2000

export async function fuzzSettings(fuzz: FuzzCase): Promise<void> {
  for (const [name, grammar] of Object.entries(grammars)) {
    for (let count = 0; count < 50; count++) {
      const text = repeatedly(fuzz, grammar.valid, (one) => mutateText(fuzz, one, grammar.tokens))
      fuzz.input = () =>
        `${name}, ${text.length} characters: ${JSON.stringify(text.replace(/(.{1,20}?)\1{9,}/gs, '$1$1...').slice(0, 500))}`
      const before = process.cpuUsage()
      try {
        grammar.parse(text, fuzz)
        fuzz.count(`${name} accepted`)
      } catch (error) {
        if (!(error instanceof Refused || error instanceof InvalidText)) throw error
        assert.ok(!error.message.includes(password), `the error quotes the password: ${error.message}`)
        fuzz.count(`${name} rejected`)
      }
      assert.ok(process.cpuUsage(before).user / 1000 < cpuMsMax, 'parsing takes too long')
    }
  }
}
