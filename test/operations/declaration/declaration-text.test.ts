import t from 'tap'
import { nodeWorld } from '../../../src/io/node-world.ts'
import { readDeclaration } from '../../../src/operations/declaration/declaration.ts'
import { declarationText } from '../../../src/operations/declaration/declaration-text.ts'
import { fileWriter } from './fixture.ts'

t.test('names and values that YAML could take for something else are read back as they were', async (t) => {
  const words = [
    'null',
    'true',
    'True',
    'no',
    '007',
    '-0',
    '1e3',
    '1.0',
    '0x1f',
    '.inf',
    '-',
    '---',
    '2024-01-01',
  ]
  const texts = [
    ...words,
    '',
    ' a ',
    '~',
    '*',
    '&a',
    'a: b',
    '#',
    'a #b',
    "'",
    '"',
    '[a, b]',
    'a\nb\n',
    'a\r\nb',
    '\x1b\x85\ufeff',
    'é😀',
  ]
  const amounts = [
    '0',
    '-1',
    '1',
    '1000',
    '60000',
    '86400001',
    '604800000',
    '1024',
    '10737418240',
    '10000000000',
    '9223372036854775807',
  ]
  const topics = [
    ...words.map((name) => ({ name, configs: {} })),
    ...texts.map((text, at) => ({ name: `text${at}`, configs: { 'lograft.snapshot.pin.groups': text } })),
    ...amounts.map((n, at) => ({
      name: `amount${at}`,
      configs: { 'retention.ms': n, 'retention.bytes': n },
    })),
  ]
  const read = readDeclaration(nodeWorld().disk, fileWriter(t)(declarationText(topics)), [])
  t.strictSame(
    read.topics.map(({ name, configs }) => ({ name, configs })),
    topics,
  )
})

t.test('durations and sizes get units', async (t) => {
  const configs = { 'retention.ms': '604800000', 'retention.bytes': '10737418240', preallocate: 'false' }
  t.equal(
    declarationText([{ name: 'a', partitions: 2, configs }]),
    'topics:\n  - name: a\n    partitions: 2\n    configs:\n      retention.ms: 7d\n      retention.bytes: 10GiB\n      preallocate: false\n',
  )
  t.match(declarationText([{ name: 'a', configs: { 'retention.bytes': '10000000000' } }]), 'bytes: 10GB\n')
})
