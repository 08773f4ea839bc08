/** The JavaScript runtime of this process. Bun and Deno implement Node's public API, but not its internals. */
export type Runtime = 'Node' | 'Bun' | 'Deno'

export const runtime: Runtime =
  'bun' in process.versions ? 'Bun' : 'deno' in process.versions ? 'Deno' : 'Node'

const nodeMajorMin = 26

/** Why lograft cannot run on this Node, or null. npm only warns about `engines`, and a program would fail much later. */
export const oldNodeFault =
  runtime === 'Node' && Number.parseInt(process.versions.node, 10) < nodeMajorMin
    ? `lograft needs Node ${nodeMajorMin} or newer, but this is Node ${process.versions.node}. Upgrade Node.`
    : null
