/**
 * Compiles a file to a function, which each life calls to get a fresh module. Node's own loader cannot do that: it
 * never frees an ES module, and has no hook that works without the event loop on every supported version.
 */
import { readFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { runInThisContext } from 'node:vm'
import { messageOf } from '../../../base/errors.ts'
import { decodeLossy } from '../../../io/text-encoding.ts'
import {
  importName,
  type ModuleSyntax,
  mayImport,
  metaName,
  rewriteModule,
  rewriteScript,
} from './module-syntax.ts'
import { isTypeScript } from './paths.ts'
import { isInstalled, packageAround } from './resolve.ts'
import { addSourceMap } from './source-maps.ts'
import { type ModuleFormat, transpile } from './typescript.ts'

export type DynamicImport = (specifier: unknown, options?: unknown) => Promise<object>

/** Takes the names that hide Node's globals. A module may declare the same names itself. */
type Scoped<Body> = (
  process: object,
  global: object,
  sameGlobal: object,
  dynamicImport: DynamicImport,
  functionConstructor: FunctionConstructor,
) => Body

interface CompiledCode {
  /** Whether it hides `import()` from compilers in the text of a function, as TypeORM does. */
  readonly importsThroughFunction: boolean
}

export interface CompiledScript extends CompiledCode {
  readonly format: 'commonjs'
  readonly inScope: Scoped<
    (
      this: unknown,
      exports: unknown,
      require: unknown,
      module: object,
      file: string,
      directory: string,
    ) => void
  >
}

/**
 * A module's code as a generator. The first step declares the module's functions and hands over getters for its
 * exported variables. The second step runs the code.
 */
export type ModuleBody = Generator<void, void> | AsyncGenerator<void, void>

export interface CompiledModule extends CompiledCode, Omit<ModuleSyntax, 'body'> {
  readonly format: 'module'
  /** TypeScript is compiled file by file, so an import or export of a type may remain in the code. */
  readonly mayImportTypes: boolean
  readonly inScope: Scoped<
    (imports: object, meta: object, declare: (getters: Record<string, () => unknown>) => void) => ModuleBody
  >
}

export type Compiled = CompiledScript | CompiledModule

const cache = new Map<string, { readonly source: string | null; readonly compiled: Compiled }>()
/** jest gives a test a global object of its own, whose clocks and timers are the simulated ones. */
const isInSandbox = runInThisContext('globalThis') !== globalThis

/**
 * @param outside runs the compilers
 * @throws SyntaxError that names the file
 */
export function compileFile(file: string, outside: <T>(work: () => T) => T): Compiled {
  const known = cache.get(file)
  if (known?.source === null) return known.compiled
  const source = decodeLossy(readFileSync(file))
  if (known?.source === source) return known.compiled
  const compiled = outside(() => compileSource(source.replace(/^#!/, '//'), file))
  // A test may rewrite the application's own files between two runs.
  cache.set(file, { source: isInstalled(file) ? null : source, compiled })
  return compiled
}

/** Compiles the text of a `data:` URL as an ES module. @throws SyntaxError if the text is not a valid module */
export function compileText(source: string, url: string): CompiledModule {
  return compileModule(source, url, false)
}

/**
 * Compiles a file in the module format that Node would choose. The extension or package.json may declare an ES module.
 * Otherwise CommonJS is tried first. After a syntax error, the file may be retried as an ES module.
 */
function compileSource(source: string, file: string): Compiled {
  const isModule =
    /\.m[jt]s$/.test(file) || (!/\.c[jt]s$/.test(file) && packageAround(file)?.type === 'module')
  if (isModule) return compileAs('module', source, file)
  try {
    return compileAs('commonjs', source, file)
  } catch (error) {
    const mayBeModule = !/\.c[jt]s$/.test(file) && /\b(import|export|await|const|let|class)\b/.test(source)
    if ((error as Error).name !== 'SyntaxError' || !mayBeModule) throw error
  }
  try {
    return compileAs('module', source, file)
  } catch (error) {
    // Report the error for the module format that the author probably intended.
    if (/^\s*(import|export)\b|\bimport\.meta\b|\bawait\b/m.test(source)) throw error
    return compileAs('commonjs', source, file)
  }
}

function compileAs(format: ModuleFormat, source: string, file: string): Compiled {
  const { code, map } = isTypeScript(file)
    ? transpile(source, file, format)
    : { code: source, map: undefined }
  const plainName = format === 'module' ? pathToFileURL(file).href : file
  const name = map === undefined ? plainName : addSourceMap(file, map)
  try {
    return format === 'module' ? compileModule(code, name, isTypeScript(file)) : compileScript(code, name)
  } catch (cause) {
    if ((cause as Error).name !== 'SyntaxError') throw cause
    // V8 has the line in the first line of the stack, and acorn in the message.
    const line = /^.*(:\d+)\n/.exec((cause as Error).stack ?? '')?.[1] ?? ''
    throw new SyntaxError(`${file}${line}: ${messageOf(cause)}`, { cause })
  }
}

const importsThroughFunction = (code: string): boolean =>
  /\bFunction\s*\([^;]{0,200}?\bimport\s*\(/.test(code)

function compileScript(code: string, name: string): CompiledScript {
  const head = 'function (exports, require, module, __filename, __dirname) {'
  return {
    format: 'commonjs',
    importsThroughFunction: importsThroughFunction(code),
    inScope: evaluate(head, rewriteScript(code), '}', name),
  }
}

function compileModule(code: string, name: string, mayImportTypes: boolean): CompiledModule {
  const { body, ...syntax } = rewriteModule(code)
  const getters = [...new Set(syntax.exports.values())].flatMap((local) =>
    typeof local === 'string' ? `['${local}']: () => ${local}` : [],
  )
  const head =
    `function (_$imports, ${metaName}, _$declare) { with (_$imports) return (${syntax.hasTopLevelAwait ? 'async ' : ''}` +
    `function* () { 'use strict'; _$declare({ ${getters.join(', ')} }); yield;`
  return {
    format: 'module',
    mayImportTypes,
    importsThroughFunction: importsThroughFunction(code),
    ...syntax,
    inScope: evaluate(head, body, '})() }', name),
  }
}

function evaluate<Body>(head: string, body: string, tail: string, filename: string): Scoped<Body> {
  const start = `(process, global, globalThis, ${importName}, Function) => ${head}`
  if (!isInSandbox) return runInThisContext(`${start}\n${body}\n${tail}`, { filename, lineOffset: -1 })
  // biome-ignore lint/security/noGlobalEval: node:vm cannot reach the context of the sandbox
  return globalThis.eval(`${start}${body}\n${tail}\n//# sourceURL=${filename.replaceAll(' ', '%20')}`)
}

/** Returns a `Function` whose functions import through the program's loader. */
export function functionConstructorFor(dynamicImport: DynamicImport): FunctionConstructor {
  const create = (args: string[]): object => {
    const plain = Function(...args)
    const text = plain.toString()
    return mayImport(text) ? Function(importName, rewriteScript(`return ${text}`))(dynamicImport) : plain
  }
  return new Proxy(Function, {
    apply: (_real, _this, args: string[]) => create(args),
    construct: (_, args: string[]) => create(args),
  })
}
