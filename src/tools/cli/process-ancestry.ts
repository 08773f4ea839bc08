/** Describes this process and those that have started it. */
import { execFileSync } from 'node:child_process'
import { readFileSync, readlinkSync } from 'node:fs'

export interface ProcessEntry {
  /** 0 when the parent is outside the container. */
  readonly parentId: number
  readonly group: number
  /** The process group in the foreground of its terminal. */
  readonly foregroundGroup: number
  /** Equal for processes that use the same terminal. Null when it cannot be read. */
  readonly terminal: string | null
  readonly commandLine: string
}

const depthMax = 16

/** Yields this process, its parent and so on, as far as the system tells: nothing on Windows. */
export function* processAncestry(): Generator<ProcessEntry> {
  if (process.platform === 'win32') return
  for (let id = process.pid, depth = 0; id > 0 && depth < depthMax; depth++) {
    const entry = process.platform === 'linux' ? readProcEntry(id) : readPsEntry(id)
    if (entry === null) return
    yield entry
    id = entry.parentId
  }
}

/** @source proc_pid_stat(5): the fields after the name are state, ppid, pgrp, session, tty_nr and tpgid */
export function readProcEntry(id: number): ProcessEntry | null {
  return unlessHidden(() => {
    const stat = readFileSync(`/proc/${id}/stat`, 'utf8')
    const [, parentId, group, , , foregroundGroup] = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    return {
      parentId: Number(parentId),
      group: Number(group),
      foregroundGroup: Number(foregroundGroup),
      terminal: unlessHidden(() => readlinkSync(`/proc/${id}/fd/2`)),
      commandLine: readFileSync(`/proc/${id}/cmdline`, 'utf8').replaceAll('\0', ' ').trim(),
    }
  })
}

export function readPsEntry(id: number): ProcessEntry | null {
  const columns = ['ppid', 'pgid', 'tpgid', 'tty', 'args'].flatMap((name) => ['-o', `${name}=`])
  return unlessHidden(() => {
    const line = execFileSync('/bin/ps', ['-ww', ...columns, '-p', `${id}`], {
      stdio: 'pipe',
      timeout: 2_000,
    })
    const [parentId, group, foregroundGroup, terminal = null, ...words] = line.toString().trim().split(/ +/)
    return {
      parentId: Number(parentId),
      group: Number(group),
      foregroundGroup: Number(foregroundGroup),
      terminal,
      commandLine: words.join(' '),
    }
  })
}

/** A process may have ended, or belong to a different user. */
function unlessHidden<T>(read: () => T): T | null {
  try {
    return read()
  } catch {
    return null
  }
}
