import t from 'tap'
import { messageOrder } from '../../../src/formats/protobuf/protobuf-order.ts'
import { StatementTree } from '../../../src/formats/protobuf/protobuf-statements.ts'
import { whole } from '../../support/whole.ts'

t.test('custom options are hidden from protobufjs, and lines keep their numbers', async (t) => {
  const tree = new StatementTree('int32 a = 1 [packed = true,(x).y = {\n k: [1, 2] k: "a" \'b\' }];')
  t.equal(tree.plainSource, 'int32 a = 1 [packed = true, (option0) = 0\n];')
  t.strictSame(tree.hiddenOptions, [
    { name: '(x).y', literal: '{', value: new Map([['k', [['1', '2'], '"ab"']]]) },
  ])
})

t.test('a malformed custom option is reported, and the statements after it are read', async (t) => {
  const tree = new StatementTree('\noption (x) = { (y): [1 2]; }; message A {}')
  t.match(tree.optionError, { message: /illegal token '\(' in an option.*line 2/ })
  t.equal(tree.plainSource, '\noption  (option0) = 0; message A {}')
  t.match(tree.statements, whole([{ kind: 'option' }, { kind: 'message' }]))
})

t.test('maps and groups take a message index, and a oneof named like a keyword does not', async (t) => {
  const source = 'message A { map<int32, A> by_id = 1; oneof message { group B = 2 {} } message C {} }'
  const { withMaps, declared } = messageOrder(new StatementTree(source).statements)
  t.strictSame(Object.fromEntries(withMaps), { '': ['A'], A: ['ByIdEntry', 'B', 'C'] })
  t.strictSame(declared.get('A'), ['B', 'C'])
})
