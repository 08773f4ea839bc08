// @slow some thousand crashes
/** A crash or a failure at any disk operation loses nothing that was durable, and the logs open again. */
import t from 'tap'
import type { DiskFault, DiskOperation } from '../../../src/testkit/world/sim-disk.ts'
import { isLongRun } from '../../support/long-run.ts'
import { Store, type StoreOptions, unlessFaulted } from './fixture.ts'

interface Script extends StoreOptions {
  run(store: Store): Promise<void>
}

const scripts: Record<string, Script> = {
  'checkpoints and reused files': { fileBytes: 8192, run: (store) => store.rounds(8) },
  'checkpoints with producer checkpoints': {
    fileBytes: 8192,
    recoveryPointBytes: 250,
    run: (store) => store.rounds(7),
  },
  'segment rolls': { segmentBytesMax: 450, run: (store) => store.rounds(6) },
  'writes in the thread pool': {
    fileBytes: 8192,
    threadPoolWriteBytesMin: 1,
    run: (store) => store.rounds(5),
  },
  'a ring that fills up, with flushes in the thread pool': {
    partitions: 3,
    threadPoolWriteBytesMin: 1,
    run: (store) => store.rounds(10),
  },
  'control entries and large batches between small ones': {
    async run(store) {
      const { first } = store
      for (const change of [
        () => first.controlEntry(),
        () => first.epoch(),
        () => first.append({ size: 600 }),
      ]) {
        await store.rounds(2)
        change()
      }
      await store.rounds(3)
    },
  },
  'truncations of batches and of a control entry': {
    async run(store) {
      const { first } = store
      await store.rounds(3)
      first.truncate(2)
      first.epoch()
      await store.rounds(2)
      first.controlEntry()
      await store.rounds(2)
      first.truncate(3)
      first.epoch()
      await store.rounds(3)
    },
  },
  'a truncation while its batches wait for their commit round': {
    async run(store) {
      const { first } = store
      await store.rounds(1)
      first.append()
      first.append()
      first.log.stage()
      first.truncate(1)
      first.epoch()
      await store.rounds(3)
    },
  },
  'an epoch that continues where a newer one is truncated': {
    async run(store) {
      const { first } = store
      await store.rounds(1)
      first.epoch()
      await store.rounds(2)
      first.truncate(3)
      await store.rounds(3)
    },
  },
  'deletion of all records': {
    async run(store) {
      const { first } = store
      await store.rounds(2)
      const { end } = first.log
      first.controlEntry()
      await store.rounds(2)
      await first.advanceLogStart(end)
      await store.rounds(2)
    },
  },
  'a log that starts over with the same name and epoch': {
    async run(store) {
      await store.rounds(3)
      await store.recreate(store.first)
      store.first.epoch()
      store.first.append({ size: 20 })
      await store.first.commit()
    },
  },
  'writes after an idle time': {
    async run(store) {
      const { mount } = store.bench
      await store.rounds(2)
      await store.rest()
      if (store.bench.mount === mount) await store.rounds(3)
    },
  },
  'a clean stop and another start': {
    async run(store) {
      await store.rounds(2)
      await store.stop()
      await store.prepare()
      await store.rounds(2)
    },
  },
}

// On a full disk, a replica deletes records without the control entry, which would have synced the segment.
for (const [where, offset] of Object.entries({
  'the synced batches': 2,
  'some batches': 4,
  'all batches': 6,
})) {
  scripts[`an early deletion of ${where} while the write-ahead log has the only copy`] = {
    partitions: 1,
    async run(store) {
      await store.rounds(2)
      await store.first.advanceLogStart(offset)
      await store.rounds(2)
    },
  }
  scripts[`an early deletion of ${where} while the segment cannot be written`] = {
    partitions: 1,
    async run(store) {
      await store.rounds(2)
      const { fault } = store
      store.fault = (operation) =>
        fault(operation) ??
        (operation.kind === 'write' && operation.path.endsWith('.log')
          ? { code: 'ENOSPC', written: 0 }
          : undefined)
      store.first.log.flush()
      await store.first.advanceLogStart(offset)
    },
  }
}

const faults: Record<string, (operation: DiskOperation) => DiskFault | undefined> = {
  'a power loss': () => 'powerOff',
  'a killed process': () => 'powerOff',
  'a failed change of a directory': ({ kind }) =>
    ['create', 'mkdir', 'rename', 'remove', 'syncFolder'].includes(kind) ? { code: 'EIO' } : undefined,
  'a failed sync': ({ kind }) => (kind === 'sync' ? { code: 'EIO' } : undefined),
  'a full disk': ({ kind, bytes }) =>
    kind === 'write' ? { code: 'ENOSPC', written: bytes >> 1 } : undefined,
}

/** Resolves at the end of the script, or when the power is off. */
async function runUntilOff(
  store: Store,
  work: () => Promise<void>,
  at: number,
  fault: string,
): Promise<boolean> {
  let isHit = false
  await new Promise<void>((resolve, reject) => {
    store.operations = []
    store.fault = (operation) => {
      const outcome = store.operations.length === at ? faults[fault]?.(operation) : undefined
      isHit ||= outcome !== undefined
      if (outcome === 'powerOff') resolve()
      return outcome
    }
    work().catch(unlessFaulted).then(resolve, reject)
  })
  store.fault = () => undefined
  return isHit
}

/** null: the fault does not apply to that operation. */
async function problemsOf(script: Script, fault: string, at: number, seed: number): Promise<string[] | null> {
  const store = new Store({ ...script, seed })
  await store.prepare()
  const isHit = await runUntilOff(store, () => script.run(store), at, fault)
  if (!isHit && fault !== 'a power loss') return null
  if (fault === 'a killed process') store.bench.kill()
  else store.bench.losePower()
  // A power loss interrupts the replay.
  await runUntilOff(store, () => store.start(), 1 + store.bench.random.below(30), 'a power loss')
  return await store.problemsAfterPowerLoss()
}

for (const name of [
  'checkpoints and reused files',
  'segment rolls',
  'control entries and large batches between small ones',
])
  scripts[`${name}, in an only replica`] = { ...(scripts[name] as Script), isReplicated: false }

for (const [name, script] of Object.entries(scripts)) {
  t.test(name, async (t) => {
    const store = new Store(script)
    await store.prepare()
    store.operations = []
    await script.run(store)
    t.ok(store.operations.some(({ kind, path }) => kind === 'sync' && path.endsWith('.wal')))
    const total = store.operations.length
    for (const fault of Object.keys(faults)) {
      const failures: string[] = []
      for (let at = 1; at <= total + 1; at++) {
        for (let seed = 0; seed < (isLongRun ? 20 : 1); seed++) {
          const problems = await problemsOf(script, fault, at, seed * 1000 + at).catch((error) => [
            error.stack,
          ])
          if (problems?.length) failures.push(`at ${at} of ${total}, seed ${seed}: ${problems}`)
        }
      }
      t.same(failures.slice(0, 3), [], `${fault} at each of ${total} operations`)
    }
  })
}
