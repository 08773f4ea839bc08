/**
 * Rewrites the syntax of ES modules, so that a module can be the body of a function. The code keeps its lines, so that
 * stack traces need no map. The function finds imported names in a `with` scope, which keeps them live.
 */
import {
  type AnyNode,
  type CallExpression,
  type ExportDefaultDeclaration,
  type ExportNamedDeclaration,
  type Expression,
  type Identifier,
  type ImportAttribute,
  type Literal,
  type Pattern,
  type Program,
  parse,
  type Super,
} from 'acorn'

/** They are as long as what they replace, so that columns stay, too. */
export const importName = '_$load'
export const metaName = '_$_meta_of_'
const defaultName = '_$default'
/** What precedes the parameters of an anonymous function. */
const functionHead = /^(?:[\w\s*]|\/\/[^\r\n]*|\/\*.*?\*\/)*/s

/** An export of a different module. */
export interface ImportedName {
  readonly specifier: string
  /** null for the namespace. */
  readonly name: string | null
}

export type ImportAttributes = Readonly<Record<string, unknown>>

export interface ModuleSyntax {
  readonly body: string
  /** All specifiers of static imports, in their order. */
  readonly requests: ReadonlyMap<string, ImportAttributes>
  /** By the local name. */
  readonly imports: ReadonlyMap<string, ImportedName>
  /** By the exported name: a local name, or what is exported again. */
  readonly exports: ReadonlyMap<string, string | ImportedName>
  /** The specifiers of `export *`. */
  readonly stars: readonly string[]
  readonly hasTopLevelAwait: boolean
  /** Whether the default export is a function declaration that had no name, and has been given one to be hoisted. */
  readonly hasRenamedDefault: boolean
}

/** @throws SyntaxError */
export function rewriteModule(source: string): ModuleSyntax {
  return new Rewriter(source, 'module').rewrite()
}

/** Rewrites `import()` in CommonJS. @throws SyntaxError */
export function rewriteScript(source: string): string {
  return mayImport(source) ? new Rewriter(source, 'script').rewrite().body : source
}

/** A quick test for a dynamic `import()`, which avoids slow parsing. It ignores import types in JSDoc comments. */
export function mayImport(source: string): boolean {
  const call = /\bimport\s*(\(|\/[*/])/
  return call.test(source) && call.test(source.replace(/^[ \t]*\/\*\*\s.*?\*\//gms, ''))
}

const nameOf = (node: Identifier | Literal): string =>
  node.type === 'Identifier' ? node.name : String(node.value)

class Rewriter {
  readonly #source: string
  readonly #program: Program
  readonly #edits: { readonly start: number; readonly end: number; readonly text: string }[] = []
  readonly #requests = new Map<string, ImportAttributes>()
  readonly #imports = new Map<string, ImportedName>()
  readonly #exports = new Map<string, string | ImportedName>()
  readonly #stars: string[] = []
  readonly #callees: Identifier[] = []
  readonly #statementStarts = new Set<number>()
  #hasTopLevelAwait = false
  #hasRenamedDefault = false

  constructor(source: string, sourceType: 'module' | 'script') {
    this.#source = source
    this.#program = parse(source, {
      ecmaVersion: 'latest',
      sourceType,
      allowReturnOutsideFunction: sourceType === 'script',
      preserveParens: true,
    })
  }

  rewrite(): ModuleSyntax {
    this.#visit(this.#program, true)
    this.#unbindCalls()
    for (const [exported, local] of this.#exports)
      if (typeof local === 'string') this.#exports.set(exported, this.#imports.get(local) ?? local)
    let body = ''
    let position = 0
    for (const { start, end, text } of this.#edits.sort((a, b) => a.start - b.start || a.end - b.end)) {
      const blank = this.#source.slice(start, end).replace(/[^\r\n]/g, ' ')
      body +=
        this.#source.slice(position, start) + text + blank.replace(new RegExp(`^ {0,${text.length}}`), '')
      position = end
    }
    return {
      body: body + this.#source.slice(position),
      requests: this.#requests,
      imports: this.#imports,
      exports: this.#exports,
      stars: this.#stars,
      hasTopLevelAwait: this.#hasTopLevelAwait,
      hasRenamedDefault: this.#hasRenamedDefault,
    }
  }

  #visit(node: AnyNode, isTopLevel: boolean): void {
    this.#rewriteNode(node)
    const awaits =
      node.type === 'AwaitExpression' ||
      (node.type === 'ForOfStatement' && node.await) ||
      (node.type === 'VariableDeclaration' && node.kind === 'await using')
    if (awaits && isTopLevel) this.#hasTopLevelAwait = true
    const staysTopLevel = isTopLevel && !node.type.includes('Function')
    for (const value of Object.values(node)) {
      if (typeof value !== 'object') continue
      for (const child of (Array.isArray(value) ? value : [value]) as (AnyNode | null)[])
        if (typeof child?.type === 'string') this.#visit(child, staysTopLevel)
    }
  }

  #rewriteNode(node: AnyNode): void {
    if (node.type === 'ImportExpression')
      this.#replace(node.start, node.start + importName.length, importName)
    else if (node.type === 'MetaProperty' && node.meta.name === 'import')
      this.#replace(node.start, node.end, metaName)
    else if (node.type === 'ExpressionStatement') this.#statementStarts.add(node.start)
    else if (node.type === 'CallExpression') this.#noteCall(node)
    else if (node.type === 'TaggedTemplateExpression') this.#noteCallee(node.tag)
    else if (node.type === 'ExportDefaultDeclaration') this.#exportDefault(node)
    else if (node.type === 'ExportNamedDeclaration') this.#exportNamed(node)
    else if (node.type === 'ExportAllDeclaration') {
      const specifier = this.#request(node, node.source)
      if (node.exported == null) this.#stars.push(specifier)
      else this.#exports.set(nameOf(node.exported), { specifier, name: null })
    } else if (node.type === 'ImportDeclaration') {
      const specifier = this.#request(node, node.source)
      for (const item of node.specifiers) {
        const other = item.type === 'ImportDefaultSpecifier' ? 'default' : null
        const name = item.type === 'ImportSpecifier' ? nameOf(item.imported) : other
        this.#imports.set(item.local.name, { specifier, name })
      }
    }
  }

  /**
   * Records the name of the called function. If the call is an `eval` whose code may contain `import()`, also wraps the
   * argument, so that the evaluated code is rewritten at run time.
   */
  #noteCall({ callee, arguments: [code] }: CallExpression): void {
    this.#noteCallee(callee)
    if (callee.type !== 'Identifier' || callee.name !== 'eval' || code === undefined) return
    if (!mayImport(this.#source.slice(code.start, code.end))) return
    this.#replace(code.start, code.start, `${importName}.rewrite(`)
    this.#replace(code.end, code.end, ')')
  }

  #noteCallee(callee: Expression | Super): void {
    if (callee.type === 'ParenthesizedExpression') this.#noteCallee(callee.expression)
    else if (callee.type === 'Identifier') this.#callees.push(callee)
  }

  /** A function that is called by its name in a `with` scope would get the scope as `this`. */
  #unbindCalls(): void {
    for (const { name, start, end } of this.#callees.filter((callee) => this.#imports.has(callee.name))) {
      // A parenthesis would continue a previous statement that has no semicolon.
      this.#replace(start, end, `${this.#statementStarts.has(start) ? '0,' : ''}(0,${name})`)
    }
  }

  #exportNamed(node: ExportNamedDeclaration): void {
    const { declaration, source, specifiers } = node
    if (declaration != null) {
      this.#replace(node.start, declaration.start, ';')
      const declared = declaration.type === 'VariableDeclaration' ? declaration.declarations : [declaration]
      for (const name of declared.flatMap(({ id }) => namesIn(id))) this.#exports.set(name, name)
    } else if (source != null) {
      const specifier = this.#request(node, source)
      for (const { exported, local } of specifiers)
        this.#exports.set(nameOf(exported), { specifier, name: nameOf(local) })
    } else {
      this.#replace(node.start, node.end, ';')
      for (const { exported, local } of specifiers) this.#exports.set(nameOf(exported), nameOf(local))
    }
  }

  #exportDefault({ start, declaration }: ExportDefaultDeclaration): void {
    const isDeclaration =
      declaration.type === 'FunctionDeclaration' || declaration.type === 'ClassDeclaration'
    const name = isDeclaration ? declaration.id?.name : undefined
    this.#exports.set('default', name ?? defaultName)
    if (name !== undefined) this.#replace(start, declaration.start, ';')
    else if (declaration.type === 'FunctionDeclaration') {
      const [head = ''] = functionHead.exec(this.#source.slice(declaration.start)) ?? []
      this.#replace(start, declaration.start, ';')
      this.#replace(declaration.start + head.length, declaration.start + head.length, ` ${defaultName}`)
      this.#hasRenamedDefault = true
    } else {
      // As a property, an anonymous function or class gets the name `default`.
      this.#replace(start, declaration.start, `;const ${defaultName}={default:`)
      this.#replace(declaration.end, declaration.end, '}.default;')
    }
  }

  /** Removes a statement that names a different module, and returns the specifier. */
  #request(statement: AnyNode & { attributes: ImportAttribute[] }, source: Literal): string {
    const attributes = statement.attributes.map(({ key, value }) => [nameOf(key), value.value])
    this.#replace(statement.start, statement.end, ';')
    this.#requests.set(nameOf(source), Object.fromEntries(attributes))
    return nameOf(source)
  }

  #replace(start: number, end: number, text: string): void {
    this.#edits.push({ start, end, text })
  }
}

function namesIn(pattern: Pattern | null): string[] {
  switch (pattern?.type) {
    case 'Identifier':
      return [pattern.name]
    case 'ObjectPattern':
      return pattern.properties.flatMap((item) => namesIn(item.type === 'Property' ? item.value : item))
    case 'ArrayPattern':
      return pattern.elements.flatMap(namesIn)
    case 'AssignmentPattern':
      return namesIn(pattern.left)
    case 'RestElement':
      return namesIn(pattern.argument)
    default:
      return []
  }
}
