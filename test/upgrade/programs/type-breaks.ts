/**
 * Finds the changes between two sets of type declarations that can stop a program from compiling. Assignability alone
 * cannot tell: it overlooks a removed option and a narrowed method parameter, and rejects every class with private fields.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  API,
  type Checker,
  type Symbol as Declared,
  type Signature,
  SignatureKind,
  SymbolFlags,
  type Type,
  TypeFlags,
} from 'typescript/sync'
import { root } from '../../runner/tiers.ts'

/** The declaration file of each import specifier. */
export type EntryPoints = Readonly<Record<string, string>>

export interface TypeReport {
  /** The number of exports that were compared. */
  readonly exports: number
  readonly breaks: readonly string[]
}

/** What a program does with values of a type: it receives them, passes them, or builds its own, such as a test double. */
type Use = 'receives' | 'passes' | 'implements'

export function compareDeclarations(released: EntryPoints, current: EntryPoints): TypeReport {
  const directory = mkdtempSync(join(tmpdir(), 'lograft-types-'))
  const config = join(directory, 'tsconfig.json')
  writeFileSync(
    config,
    JSON.stringify({
      extends: join(root, 'tsconfig.json'),
      compilerOptions: { composite: false, typeRoots: [join(root, 'node_modules/@types')] },
      files: [...Object.values(released), ...Object.values(current)],
      include: [],
    }),
  )
  const api = new API({ cwd: directory })
  try {
    const { program, checker } = found(
      api.createSnapshot({ openProjects: [config] }).getConfiguredProject(config),
      config,
    )
    const exportsOf = (entryPoints: EntryPoints) =>
      Object.entries(entryPoints).flatMap(([specifier, file]) =>
        checker
          .getExportsOfModule(
            found(checker.getSymbolAtLocation(found(program.getSourceFile(file), file)), file),
          )
          .map((symbol): [string, Declared] => [`${symbol.name} of ${specifier}`, symbol]),
      )
    const before = new Map(exportsOf(released))
    const breaks = new Comparison(checker).exports(before, new Map(exportsOf(current)))
    return { exports: before.size, breaks: [...new Set(breaks)].sort() }
  } finally {
    api.close()
    rmSync(directory, { recursive: true })
  }
}

class Comparison {
  readonly #checker: Checker
  readonly #results = new Map<string, readonly string[]>()
  /** The released types that have been compared. */
  readonly #reached = new Set<Declared | undefined>()
  readonly #typeOf = memoized((symbol: Declared) => found(this.#checker.getTypeOfSymbol(symbol), symbol.name))
  readonly #textOf = memoized((type: Type) => this.#checker.typeToString(type))
  readonly #indexesOf = memoized((type: Type) => this.#checker.getIndexInfosOfType(type))
  readonly #callsOf = memoized((type: Type) => this.#checker.getSignaturesOfType(type, SignatureKind.Call))
  readonly #constructorsOf = memoized((type: Type) =>
    this.#checker.getSignaturesOfType(type, SignatureKind.Construct),
  )
  readonly #membersOf = memoized((type: Type) => {
    const members = this.#checker.getPropertiesOfType(type)
    // The compiler adds a number of its own to the name of a well-known symbol.
    return new Map(members.map((member) => [member.name.replace(/@\d+$/, ''), member]))
  })

  constructor(checker: Checker) {
    this.#checker = checker
  }

  exports(released: ReadonlyMap<string, Declared>, current: ReadonlyMap<string, Declared>): string[] {
    const checker = this.#checker
    const resolve = (symbol: Declared) =>
      symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol
    const each = (
      meaning: SymbolFlags,
      compare: (old: Declared, now: Declared) => readonly string[],
    ): string[] =>
      [...released].flatMap(([name, old]) => {
        const has = (symbol: Declared) =>
          resolve(symbol).flags & meaning && !(meaning === SymbolFlags.Value && isTypeOnly(symbol))
        const now = current.get(name)
        if (!has(old)) return []
        return now !== undefined && has(now)
          ? compare(resolve(old), resolve(now))
          : [`${name} is not exported`]
      })
    const declared = (old: Declared, now: Declared, use: Use) =>
      this.#types(checker.getDeclaredTypeOfSymbol(old), checker.getDeclaredTypeOfSymbol(now), use, old.name)
    return [
      ...each(SymbolFlags.Value, (old, now) =>
        this.#types(this.#typeOf(old), this.#typeOf(now), 'receives', old.name),
      ),
      // The functions and classes have shown how most types are used. A type that is only passed may become wider.
      ...each(SymbolFlags.Type, (old, now) => (this.#reached.has(old) ? [] : declared(old, now, 'receives'))),
      ...each(SymbolFlags.Type, (old, now) => declared(old, now, 'implements')),
    ]
  }

  #types(old: Type, now: Type, use: Use, path: string): readonly string[] {
    if (old === now) return []
    const symbol = old.getAliasSymbol() ?? old.getSymbol()
    const isNamed = symbol !== undefined && symbol.flags & namedTypes && !isForeign(symbol)
    const name = isNamed ? symbol.name : path
    const key = `${old.id} ${now.id} ${use} ${old.isObjectType() && !old.isTypeReference() ? '' : name}`
    let result = this.#results.get(key)
    if (result === undefined) {
      this.#reached.add(symbol)
      // A recursive type is taken as compatible while it is being compared.
      this.#results.set(key, [])
      result = [...new Set(this.#structures(old, now, use, name))]
      this.#results.set(key, result)
    }
    return result
  }

  #structures(old: Type, now: Type, use: Use, path: string): readonly string[] {
    if (old.isUnionType() || now.isUnionType()) return this.#unions(old, now, use, path)
    if (old.isTypeParameter() && now.isTypeParameter()) {
      const bound = (type: Type) =>
        this.#checker.getBaseConstraintOfType(type) ?? this.#checker.getUnknownType()
      return old.isThisType ? [] : this.#types(bound(old), bound(now), 'passes', path)
    }
    // A parameter has become generic, so its bound says what callers may pass and what implementations get.
    const bound = now.isTypeParameter() ? this.#checker.getBaseConstraintOfType(now) : undefined
    if (bound !== undefined) return this.#types(old, bound, use, path)
    // A type that is computed from a type parameter has no structure yet. The release's type tests instantiate those.
    if (old.flags & computedTypes && now.flags & computedTypes) return []
    const [source, target] = use === 'receives' ? [now, old] : [old, now]
    if (old.isTypeReference() && now.isTypeReference() && this.#isSameContainer(source, target)) {
      const current = this.#checker.getTypeArguments(now)
      return this.#checker
        .getTypeArguments(old)
        .flatMap((type, i) => this.#types(type, current[i] ?? type, use, path))
    }
    if (isOwnObject(old) && isOwnObject(now)) return this.#objects(old, now, use, path)
    return this.#checker.isTypeAssignableTo(source, target) ? [] : [this.#mismatch(source, use, path)]
  }

  /** Whether both are instances of one generic type of the platform, such as Promise. */
  #isSameContainer(source: Type, target: Type): boolean {
    const [from, to] = [source, target].map((type) => {
      const generic = type.isTypeReference() ? type.getTarget() : type
      if (generic.isTupleType()) return `[${generic.getTarget().elementFlags.join()}]`
      return isOwnObject(generic) ? undefined : generic.getSymbol()?.name
    })
    return from !== undefined && (to === from || to === `Readonly${from}`)
  }

  #unions(old: Type, now: Type, use: Use, path: string): readonly string[] {
    const [sources, targets] = (use === 'receives' ? [now, old] : [old, now]).map(alternativesOf) as [
      Type[],
      Type[],
    ]
    // An enumeration, such as that of the error codes, may grow.
    const isEnumeration =
      use === 'receives' && targets.filter((type) => type.isStringLiteralType()).length > 1
    return sources.flatMap((source, at) => {
      if (targets.includes(source) || (isEnumeration && source.isStringLiteralType())) return []
      const namesakes = targets.filter((target) => nameOf(target) === nameOf(source))
      const compare = (target: Type) =>
        use === 'receives' ? this.#types(target, source, use, path) : this.#types(source, target, use, path)
      return bestFit(namesakes.length > 0 && isOwnObject(source) ? namesakes : targets, at, compare) ?? []
    })
  }

  #objects(old: Type, now: Type, use: Use, path: string): readonly string[] {
    if (isKind(old, SymbolFlags.Method | SymbolFlags.Function))
      return this.#overloads(old, now, this.#callsOf, use, path)
    const [before, after] = [this.#membersOf(old), this.#membersOf(now)]
    // An instance of a class or its subclass comes from the current constructor, whoever passes it.
    if (use === 'passes' && isKind(old, SymbolFlags.Class)) return this.#types(old, now, 'receives', path)
    // A test double of a class implements only some methods, so the class may gain members.
    if (use === 'implements' && isKind(old, SymbolFlags.Class)) {
      const doubles = [...before]
        .filter(([, member]) => member.flags & SymbolFlags.Method && !this.#isInternal(member))
        .flatMap(([name, member]) => this.#members(member, after.get(name), use, `${path}.${name}`))
      return [...this.#types(old, now, 'receives', path), ...doubles]
    }
    const required = [...after].filter(
      ([name, member]) => !isOptional(member) && isOptional(before.get(name)),
    )
    return [
      ...(use === 'receives' ? [] : required.map(([name]) => `${path}.${name} has become required`)),
      ...[...before].flatMap(([name, member]) =>
        isKind(old, SymbolFlags.Class) && this.#isInternal(member)
          ? []
          : this.#members(member, after.get(name), use, `${path}.${name}`),
      ),
      ...this.#indexesOf(old).flatMap(({ keyType, valueType }) => {
        const index = this.#indexesOf(now).find((each) => each.keyType === keyType)
        return index === undefined
          ? [`${path}[] is missing`]
          : this.#types(valueType, index.valueType, use, `${path}[]`)
      }),
      ...this.#overloads(old, now, this.#callsOf, use, path),
      ...this.#overloads(old, now, this.#constructorsOf, use, `new ${path}`),
    ]
  }

  #members(old: Declared, now: Declared | undefined, use: Use, path: string): readonly string[] {
    if (now === undefined) return [`${path} is missing`]
    if (isForeign(old) && isForeign(now)) return []
    if (use !== 'passes' && isOptional(now) && !isOptional(old)) return [`${path} has become optional`]
    if (use !== 'receives' && isOptional(old) && !isOptional(now)) return []
    return this.#types(this.#typeOf(old), this.#typeOf(now), use, path)
  }

  #overloads(
    old: Type,
    now: Type,
    signaturesOf: (type: Type) => readonly Signature[],
    use: Use,
    path: string,
  ): readonly string[] {
    return signaturesOf(old).flatMap(
      (signature, at) =>
        bestFit(signaturesOf(now), at, (each) => this.#signatures(signature, each, use, path)) ?? [
          `${path}() is missing`,
        ],
    )
  }

  #signatures(old: Signature, now: Signature, use: Use, path: string): readonly string[] {
    const checker = this.#checker
    const resultOf = (signature: Signature) => found(checker.getReturnTypeOfSignature(signature), path)
    const isIgnored = resultOf(use === 'receives' ? old : now).flags & TypeFlags.Void
    const result = isIgnored ? [] : this.#types(resultOf(old), resultOf(now), use, `${path}()`)
    const [before, after] = [old.getParameters(), now.getParameters()]
    // An implementation of a method may accept less than its interface declares, but it calls the callbacks.
    if (use === 'implements') {
      const callbacks = before.flatMap((parameter, i) =>
        this.#callsOf(this.#typeOf(parameter)).length === 0
          ? []
          : this.#members(parameter, after[i], 'receives', `${path}(${parameter.name})`),
      )
      return [...result, ...callbacks]
    }
    const added = use === 'receives' ? after.slice(before.length, now.hasRestParameter ? -1 : undefined) : []
    return [
      ...result,
      ...added
        .filter(
          (parameter) => !checker.isTypeAssignableTo(checker.getUndefinedType(), this.#typeOf(parameter)),
        )
        .map(({ name }) => `${path}(${name}) has become required`),
      ...before.flatMap((parameter, i) =>
        this.#members(
          parameter,
          after[i],
          use === 'receives' ? 'passes' : 'receives',
          `${path}(${parameter.name})`,
        ),
      ),
    ]
  }

  #isInternal(member: Declared): boolean {
    if (/#private$|^prototype$/.test(member.name)) return true
    return !isForeign(member) && member.getJsDocTags(this.#checker).some(({ name }) => name === 'internal')
  }

  #mismatch(source: Type, use: Use, path: string): string {
    return `${path} ${use === 'receives' ? 'can now be' : 'can no longer be'} ${this.#textOf(source)}`
  }
}

const namedTypes = SymbolFlags.Class | SymbolFlags.Interface | SymbolFlags.TypeAlias
const computedTypes =
  TypeFlags.Conditional |
  TypeFlags.IndexedAccess |
  TypeFlags.Index |
  TypeFlags.Substitution |
  TypeFlags.TemplateLiteral

const alternativesOf = memoized((type: Type) => (type.isUnionType() ? type.getTypes() : [type]))
const isKind = (type: Type, kind: SymbolFlags) => ((type.getSymbol()?.flags ?? 0) & kind) !== 0
const nameOf = (type: Type) => (type.getAliasSymbol() ?? type.getSymbol())?.name

const isOptional = (member: Declared | undefined) =>
  member === undefined || (member.flags & SymbolFlags.Optional) !== 0

/** Returns the breaks of the candidate that fits best. The one at the index `likely` is tried first. */
function bestFit<T>(candidates: readonly T[], likely: number, compare: (candidate: T) => readonly string[]) {
  let best: readonly string[] | undefined
  for (const candidate of [...candidates.slice(likely), ...candidates.slice(0, likely)]) {
    const breaks = compare(candidate)
    if (best === undefined || breaks.length < best.length) best = breaks
    if (best.length === 0) break
  }
  return best
}

/** Each question to the compiler is a round trip to its process, so the answers are kept. */
function memoized<K, V>(compute: (key: K) => V): (key: K) => V {
  const values = new Map<K, V>()
  return (key) => {
    const value = values.get(key) ?? compute(key)
    values.set(key, value)
    return value
  }
}

/** Whether the language, Node or a dependency declares the symbol. */
const isForeign = (symbol: Declared) =>
  symbol.declarations.some(({ path }) => path.includes('/node_modules/'))

function isOwnObject(type: Type): boolean {
  if (type.isIntersectionType()) return true
  const symbol = type.getSymbol()
  return type.isObjectType() && symbol !== undefined && !(symbol.flags & namedTypes && isForeign(symbol))
}

/** Whether the symbol is exported with `export type`, which hides the constructor of a class. */
function isTypeOnly(symbol: Declared): boolean {
  const specifier = symbol.declarations[0]?.resolve()
  return [specifier, specifier?.parent?.parent].some(
    (node) => node !== undefined && 'isTypeOnly' in node && node.isTypeOnly === true,
  )
}

function found<T>(value: T | undefined, name: string): T {
  if (value === undefined) throw new Error(`the compiler cannot resolve ${name}`)
  return value
}
