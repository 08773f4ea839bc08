import { Command } from 'commander'
import t from 'tap'
import { addClientFlags } from '../../../src/tools/cli/declarations/client-flags.ts'

const parse = (...words: string[]) =>
  addClientFlags(new Command().exitOverride().configureOutput({ writeErr: () => {} }), 'reads')
    .parse(words, { from: 'user' })
    .opts()

t.test("--bootstrap-server, the flag of Kafka's tools, is the same as --bootstrap", async (t) => {
  t.strictSame(parse('--bootstrap-server', 'one:9092,two:9092'), { bootstrap: 'one:9092,two:9092' })
  t.throws(() => parse('--bootstrap-server', 'one:port'), /--bootstrap-server/)
})
