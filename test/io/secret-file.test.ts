import t from 'tap'
import { nodeWorld } from '../../src/io/node-world.ts'
import { readPeerSecret, readSecret } from '../../src/io/secret-file.ts'
import { SimDisk } from '../../src/testkit/world/sim-disk.ts'

function diskWith(content: Buffer | string) {
  const disk = new SimDisk({ clock: nodeWorld().clock }).mount()
  const file = disk.open('/secret', 'create')
  file.write([Buffer.from(content)], 0)
  file.close()
  return disk
}

const utf16 = (text: string) => Buffer.from(text, 'utf16le')
const savedForms = (text: string): Record<string, Buffer | string> => ({
  plain: text,
  CRLF: `${text}\n`.replaceAll('\n', '\r\n'),
  'blanks and empty lines': `\n ${text.replaceAll('\n', ' \t\n')} \n\n`,
  'UTF-8 with a byte-order mark': `\ufeff${text}\n`,
  'UTF-16LE': utf16(`\ufeff${text}\r\n`),
  'UTF-16BE': utf16(`\ufeff${text}\r\n`).swap16(),
})

t.test('a secret is the same however an editor has saved it', async (t) => {
  for (const [form, content] of Object.entries(savedForms('open sésame')))
    t.equal(readSecret(diskWith(content), '/secret', 'a.file'), 'open sésame', form)
  for (const [form, content] of Object.entries(savedForms('two\nlines')))
    t.equal(readPeerSecret(diskWith(content), '/secret', 'a.file').key.toString(), 'two\nlines', form)
})

t.test('a secret that nobody could send is refused, and the error does not quote it', async (t) => {
  const refused: [Buffer | string, RegExp][] = [
    ['', /is empty/],
    [utf16('\ufeff\r\n'), /is empty/],
    ['# hush\nhush\n', /has 2 lines/],
    [Buffer.from('hushé', 'latin1'), /not valid UTF-8/],
    [utf16('hush'), /UTF-16 without a byte-order mark/],
    ['hush\x1a', /invisible character U\+001A/],
    ['hush\u200b', /invisible character U\+200B/],
    [Buffer.alloc(2_000_000, 'hush'), /larger than/],
  ]
  for (const [content, detail] of refused) {
    const read = () => readSecret(diskWith(content), '/secret', 'a.file')
    t.throws(read, { code: 'INVALID_CONFIG', detail })
    t.throws(read, { code: 'INVALID_CONFIG', detail: /^setting 'a\.file': \/secret:? (?!.*hush)/ })
  }
  t.throws(() => readSecret(diskWith('x'), '/absent', 'a.file'), {
    code: 'INVALID_CONFIG',
    detail: /a\.file.*absent/,
  })
})

t.test('the peer secret may be random bytes, and counts as text where it is', async (t) => {
  const keyOf = (bytes: Buffer) => readPeerSecret(diskWith(bytes), '/secret', 'a.file').key
  t.ok(keyOf(Buffer.from([0x9f, 0x00, 0x41, 0x0d, 0xc3, 0x07])).length > 0)
  t.strictSame(keyOf(utf16('\ufeffshared\r\n')), Buffer.from('shared'))
})
