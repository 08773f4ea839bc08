// @needs linux
import { join } from 'node:path'
import t from 'tap'
import { compareDeclarations } from './type-breaks.ts'

/** In each declaration, «released→current» marks what changes. */
function breaksOf(declarations: readonly string[], testdir: (files: Record<string, string>) => string) {
  const text = declarations.map((declaration) => `export ${declaration}\n`).join('')
  const version = (group: string) => text.replace(/«(.*?)→(.*?)»/g, group)
  const directory = testdir({ 'released.d.mts': version('$1'), 'current.d.mts': version('$2') })
  const entryPoint = (name: string) => ({ main: join(directory, `${name}.d.mts`) })
  return compareDeclarations(entryPoint('released'), entryPoint('current')).breaks
}

t.test('changes that break a caller or an implementer are found', async (t) => {
  const cases = {
    'Disk.used has become required': 'interface Disk { free(): number«→; used(): number» }',
    'Box.size has become required': 'interface Box<T> { value: T; size«?→»: number }',
    'Row.id has become optional': 'interface Row { id«→?»: number }',
    'gone of main is not exported': 'declare const «gone→renamed»: 1',
    'Hidden of main is not exported': '«→type» { Hidden }; declare class Hidden {}',
    'open(options).retries is missing':
      'declare function open(options?: { id?: 1«; retries?: number→» }): void',
    'stop(force) has become required': 'declare function stop(«→force: boolean»): void',
    'wait(ms) can no longer be undefined': 'declare function wait(ms«?→»: number): void',
    'Reader.seek(to) can no longer be string':
      'declare class Reader { #private; seek(to: number« | string→»): void }',
    'Admin.list is missing': 'declare class Admin { #private; «list(): void→» }',
    'new Pool(size) has become required': 'declare class Pool { constructor(«→size: number») }',
    'read().key can now be null': 'declare function read(): Promise<{ key: string«→ | null» }[]>',
    'run(handler)(record).key is missing':
      'declare function run(handler: (record: { «key→id»: 1 }) => void): void',
    'Worker.run(handler)(job).attempt has become required':
      'declare class Worker { #private; run(handler: (job: { id: 1«→; attempt: 1» }) => void): void }',
    'Feed.watch(listener)(at) has become required':
      'interface Feed { watch(listener: («→at: number») => void): void }',
    'Store.stat().size has become required':
      'declare class Store { #private; stat(): { id: 1«→; size: 1» } }',
    'pack(codec) can no longer be "lz4"': "declare function pack(codec: 'gzip' | 'zstd'« | 'lz4'→»): void",
    'keep(value) can no longer be unknown': 'declare function keep<T«→ extends string»>(value: T): void',
  }
  t.strictSame(
    breaksOf(Object.values(cases), (files) => t.testdir(files)),
    Object.keys(cases).sort(),
  )
})

t.test('additions are no breaks', async (t) => {
  const declarations = [
    'interface Disk { free(): number«→; used?(): number» }',
    'interface Options { ms: number«→ | string»; next?: Options }',
    'declare function open(options: Options«→, signal?: AbortSignal»): { id: 1«→; name: string» }',
    'declare class Admin { #private; «→list(): void» }',
    'declare function close(admin: Admin): «void→boolean»',
    "declare function state(): 'open' | 'closed'«→ | 'closing'»",
    'declare class Reader { «→seek(to: Date): void;» seek(to: number): void\n/** @internal */\n«a→b»: 1 }',
  ]
  t.strictSame(
    breaksOf(declarations, (files) => t.testdir(files)),
    [],
  )
})
