import t from 'tap'
import { partitionsOf } from '../../../src/machines/transactions/changes.ts'
import type { TransactionCommand } from '../../../src/machines/transactions/commands.ts'
import { transactionSettingDefaults } from '../../../src/machines/transactions/settings.ts'
import { transactionsMachine } from '../../../src/machines/transactions/transactions.ts'
import fc from '../../support/fast-check.ts'
import { assertAlwaysApplies } from './always-applies.ts'
import { command, fields, listOf, numberOf, textOf } from './hostile.ts'

/** Stands for the producer id or epoch that the transactional id has at that moment. */
const current = 12_345

const transactionalId = textOf('a', 'a', 'b')
const identity = { producerId: numberOf(current), producerEpoch: numberOf(current) }
const producer = { transactionalId, ...identity }
const transactionVersion = numberOf(0, 2)
const freshProducerId = fc.option(numberOf(1, 2, 3), { freq: 10 })
const partitions = listOf(fields({ name: textOf('t', 'u'), partitions: listOf(numberOf(0, 1)) })).map(
  partitionsOf,
)

const commands: fc.Arbitrary<TransactionCommand> = fc.oneof(
  command('initProducerId', {
    transactionalId,
    timeoutMs: numberOf(1000, 60_000),
    current: fc.option(fields(identity), { freq: 2 }),
    freshProducerId,
  }),
  command('addPartitions', { ...producer, partitions, transactionVersion }),
  command('verifyPartitions', { ...producer, partitions }),
  command('endTxn', { ...producer, isCommit: fc.boolean(), transactionVersion, freshProducerId }),
  command('completeTransaction', producer),
  command('expire', {}),
)

t.test(
  'whatever the transaction coordinator accepts applies on a follower and survives an image',
  async (t) => {
    await assertAlwaysApplies(t, {
      machine: transactionsMachine({ ...transactionSettingDefaults, transactionsMax: 3 }),
      commands,
      resolve(command, { transactions }) {
        const known = 'transactionalId' in command ? transactions.get(command.transactionalId) : undefined
        const resolved = <T extends { producerId: number; producerEpoch: number }>(given: T): T => ({
          ...given,
          ...(known && given.producerId === current && { producerId: known.producerId }),
          ...(known && given.producerEpoch === current && { producerEpoch: known.producerEpoch }),
        })
        if ('producerId' in command) return resolved(command)
        return 'current' in command
          ? { ...command, current: command.current && resolved(command.current) }
          : command
      },
      replicated: ({ transactions }) => [...transactions],
      changeTypes: ['transactionStored', 'partitionsAdded', 'transactionsExpired'],
      runs: 300,
    })
  },
)
