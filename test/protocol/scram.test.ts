import { pbkdf2Sync } from 'node:crypto'
import t from 'tap'
import {
  clientProof,
  isClientProof,
  parseClientFinal,
  parseClientFirst,
  parseServerFirst,
  scramKeys,
  serverSignature,
} from '../../src/protocol/scram.ts'

t.test('the example of RFC 7677', async (t) => {
  const nonce = 'rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0'
  const serverFirst = `r=${nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096`
  const first = parseClientFirst('n,,n=user,r=rOprNGfwEbeRWgbNEkqO')
  const challenge = parseServerFirst(serverFirst)
  const final = parseClientFinal(`c=biws,r=${nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=`)
  if (first === null || challenge === null || final === null) throw new Error('a message was not parsed')
  t.same([first.user, final.header, final.nonce], ['user', first.header, challenge.nonce])
  const salted = pbkdf2Sync('pencil', challenge.salt, challenge.iterations, 32, 'sha256')
  const { storedKey, serverKey } = scramKeys('SCRAM-SHA-256', salted)
  const message = `${first.bare},${serverFirst},${final.withoutProof}`
  t.same(clientProof('SCRAM-SHA-256', salted, message), final.proof)
  t.ok(isClientProof('SCRAM-SHA-256', storedKey, message, final.proof))
  t.notOk(isClientProof('SCRAM-SHA-256', storedKey, message, final.proof.subarray(1)))
  t.equal(
    serverSignature('SCRAM-SHA-256', serverKey, message).toString('base64'),
    '6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=',
  )
})

t.test('names are unescaped once, and a stray equals sign is malformed', async (t) => {
  t.equal(parseClientFirst('n,,n=a=3D2Cb=2C,r=x')?.user, 'a=2Cb,')
  t.equal(parseClientFirst('n,,n=a=b,r=x'), null)
  t.equal(parseClientFirst('n,,m=required,n=a,r=x'), null)
})
