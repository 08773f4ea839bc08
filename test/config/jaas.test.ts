import t from 'tap'
import { type LoginModule, parseJaasConfig, parseJaasFile } from '../../src/config/jaas.ts'

const plain = (modules: readonly LoginModule[] = []) =>
  modules.map(({ name, options }) => [name, Object.fromEntries(options)])

t.test('values are read as Java reads them', async (t) => {
  const values = {
    '"a b;c=d"': 'a b;c=d',
    '\'say "hi"\'': 'say "hi"',
    '"it\'s"': "it's",
    '"a\\"b\\\\c\\td\\101\\477\\q"': 'a"b\\c\tdA\'7q',
    '"http://x/*y*/"': 'http://x/*y*/',
    '"pässwörd €"': 'pässwörd €',
    '""': '',
    'bare-word_1$@.{}': 'bare-word_1$@.{}',
    '12345': '12345',
  }
  for (const [text, value] of Object.entries(values))
    t.same(plain(parseJaasConfig(`a.B required key=${text};`)), [['a.B', { key: value }]], text)
})

t.test('comments, blanks, quoted names and several modules', async (t) => {
  const text = `// first\r\n a.B /* c; */ Required\r\n\t"user_a b" = "1" // user_off="2"\r\n x=1 x=2 ; c.D optional;`
  t.same(plain(parseJaasConfig(text)), [
    ['a.B', { 'user_a b': '1', x: '2' }],
    ['c.D', {}],
  ])
})

t.test('a file has sections', async (t) => {
  const sections = parseJaasFile('KafkaServer{a.B required u="}";};\n/* x */ internal.KafkaServer { };')
  t.same([...sections.keys()], ['KafkaServer', 'internal.KafkaServer'])
  t.same(plain(sections.get('KafkaServer')), [['a.B', { u: '}' }]])
})

t.test('an error names the position and quotes nothing', async (t) => {
  const cases = [
    [parseJaasConfig, '', 'line 1, column 1: expected the class of a login module, but the text ends'],
    [
      parseJaasConfig,
      'a.B SECRET;',
      'line 1, column 5: expected required, requisite, sufficient or optional',
    ],
    [
      parseJaasConfig,
      'a.B required u="SECRET"',
      `line 1, column 24: expected name="value" or ';', but the text ends; a line continues only if a backslash is its very last character`,
    ],
    [parseJaasConfig, 'a.B required u="SECRET;', 'line 1, column 16: this quote is not closed on its line'],
    [
      parseJaasConfig,
      'a.B required u="x"SECRET"y";',
      "line 1, column 25: expected '=' after the name of an option",
    ],
    [
      parseJaasConfig,
      'a.B required u=SEC/RET;',
      "line 1, column 19: a value that contains '/' must be in quotes",
    ],
    [parseJaasConfig, 'a.B required u=;', 'line 1, column 16: expected the value of an option'],
    [parseJaasConfig, 'a.B required /* u="SECRET";', 'line 1, column 14: this comment is not closed'],
    [
      parseJaasFile,
      'S {\r\n a.B required u="SECRET"\r\n};',
      `line 3, column 1: expected name="value" or ';'`,
    ],
    [
      parseJaasFile,
      '# Our SECRET\nS { };',
      "line 1, column 3: expected '{'; a comment starts with //, not with #",
    ],
    [parseJaasFile, 'S { }', "line 1, column 6: expected ';' after '}', but the text ends"],
    [parseJaasFile, 'S { }; S { };', 'line 1, column 8: this section has the same name as an earlier one'],
    [
      parseJaasFile,
      `S { a.B required u="\${pw}"; };`,
      'line 1, column 20: Java system properties are not substituted: write the value itself',
    ],
  ] as const
  for (const [parse, text, detail] of cases)
    t.throws(() => parse(text), { code: 'INVALID_CONFIG', message: `INVALID_CONFIG: ${detail}` }, text)
})
