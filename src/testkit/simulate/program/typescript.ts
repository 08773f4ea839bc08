/** Turns TypeScript into JavaScript with what the project has: TypeScript, or else esbuild, or else Node itself. */
import { nodeProcess } from '../runtime/node-process.ts'
import { type CompilerOptions, compilerOptionsOf } from './tsconfig.ts'

export type ModuleFormat = 'module' | 'commonjs'

export interface Transpiled {
  readonly code: string
  /** A source map as JSON; undefined if no position has changed. */
  readonly map?: string | undefined
}

interface Diagnostic {
  readonly messageText: unknown
  readonly start?: number
  readonly file?: { getLineAndCharacterOfPosition(position: number): { line: number } }
}

/** TypeScript up to version 6. Version 7 has no such API. */
interface TypeScriptApi {
  readonly transpileModule?: (
    source: string,
    options: object,
  ) => { outputText: string; sourceMapText?: string; diagnostics: readonly Diagnostic[] }
  convertCompilerOptionsFromJson(options: object, directory: string): { options: object }
  flattenDiagnosticMessageText(text: unknown, newLine: string): string
}

interface EsbuildApi {
  transformSync(source: string, options: object): Transpiled
}

/** The options that change what a single file is compiled to. */
const emitOptions = [
  'allowSyntheticDefaultImports',
  'emitDecoratorMetadata',
  'esModuleInterop',
  'experimentalDecorators',
  'jsx',
  'jsxFactory',
  'jsxFragmentFactory',
  'jsxImportSource',
  'strict',
  'strictNullChecks',
  'useDefineForClassFields',
  'verbatimModuleSyntax',
]

/** pnpm lets only the dependent package find esbuild. */
const routesToEsbuild = [['esbuild'], ['tsx', 'esbuild'], ['vite', 'esbuild'], ['vitest', 'vite', 'esbuild']]

/** @throws SyntaxError; Error if the project has no compiler that suits the file */
export function transpile(source: string, file: string, format: ModuleFormat): Transpiled {
  const options = emitOptionsOf(compilerOptionsOf(file))
  const typescript = loadTool<TypeScriptApi>(file, ['typescript'])
  if (typescript?.transpileModule !== undefined)
    return withTypeScript(typescript, source, file, format, options)
  if (options.emitDecoratorMetadata === true && /^\s*@\w/m.test(source))
    throw new Error(
      `${file} needs emitDecoratorMetadata, for which simulate uses the package typescript in version 5 or 6. ` +
        'Install that, or start the compiled JavaScript.',
    )
  for (const route of routesToEsbuild) {
    const esbuild = loadTool<EsbuildApi>(file, route)
    if (esbuild !== null) return withEsbuild(esbuild, source, file, format, options)
  }
  return { code: nodeModule().stripTypeScriptTypes(source) }
}

/** The target is always ES2022, so that the report of a hang finds each `await`. Class fields keep their meaning. */
function emitOptionsOf(configured: CompilerOptions): CompilerOptions {
  const hasOldTarget = /^es(\d|201\d|202[01])$/i.test(configured.target ?? '')
  return {
    esModuleInterop: configured.module === undefined || !/^commonjs$/i.test(configured.module as string),
    useDefineForClassFields: !hasOldTarget,
    ...Object.fromEntries(Object.entries(configured).filter(([name]) => emitOptions.includes(name))),
    target: 'es2022',
  }
}

function withTypeScript(
  typescript: TypeScriptApi,
  source: string,
  file: string,
  format: ModuleFormat,
  options: CompilerOptions,
): Transpiled {
  const json = { ...options, module: format === 'module' ? 'esnext' : 'commonjs', sourceMap: true }
  const output = typescript.transpileModule?.(source, {
    fileName: file,
    compilerOptions: typescript.convertCompilerOptionsFromJson(json, '').options,
    reportDiagnostics: true,
  })
  const problem = output?.diagnostics.find((diagnostic) => diagnostic.file !== undefined)
  if (problem !== undefined) {
    const line = (problem.file?.getLineAndCharacterOfPosition(problem.start ?? 0).line ?? 0) + 1
    throw new SyntaxError(
      `${file}:${line}: ${typescript.flattenDiagnosticMessageText(problem.messageText, ' ')}`,
    )
  }
  return { code: output?.outputText ?? '', map: output?.sourceMapText }
}

function withEsbuild(
  esbuild: EsbuildApi,
  source: string,
  file: string,
  format: ModuleFormat,
  compilerOptions: CompilerOptions,
): Transpiled {
  try {
    return esbuild.transformSync(source, {
      loader: file.endsWith('.tsx') ? 'tsx' : 'ts',
      format: format === 'module' ? 'esm' : 'cjs',
      target: 'es2022',
      // In CommonJS, `import.meta` has to remain the syntax error that reveals an ES module.
      supported: { 'import-meta': true },
      sourcefile: file,
      sourcemap: 'external',
      tsconfigRaw: { compilerOptions },
      logLevel: 'silent',
    })
  } catch (cause) {
    if (!Array.isArray((cause as { errors?: unknown }).errors)) throw cause
    throw new SyntaxError((cause as Error).message, { cause })
  }
}

/** jest has its own `node:module`, which would compile the compiler. */
const nodeModule = () => nodeProcess.getBuiltinModule('node:module')

/** Loads the last package of the route, each as a dependency of the one before; null if one is not installed. */
function loadTool<Api>(file: string, route: readonly string[]): Api | null {
  const { createRequire } = nodeModule()
  // The file may be outside the project whose tests are running.
  for (const start of [file, `${process.cwd()}/`]) {
    let path: string
    try {
      path = route.reduce((from, name) => createRequire(from).resolve(name), start)
    } catch {
      continue
    }
    return createRequire(start)(path) as Api
  }
  return null
}
