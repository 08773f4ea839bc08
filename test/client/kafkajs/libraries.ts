/** kafkajs 2.2.4, and lograft-kafkajs with the same types: the built package in the slower tiers, otherwise its source. */
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type * as kafkajs from 'kafkajs'
import * as source from '../../../client/kafkajs/adapter.ts'
import { root } from '../../runner/tiers.ts'
import { built } from '../../support/build.ts'

export type Library = typeof kafkajs

const require = createRequire(import.meta.url)

export const originalPath = join(root, 'node_modules/kafkajs')
export const original: Library = require(originalPath)
export const adapter: Library =
  process.env.LOGRAFT_TEST_BUILT === undefined ? fromSource() : require(built('kafkajs'))

function fromSource(): Library {
  const { createProducer: producer, createConsumer: consumer, createAdmin: admin } = source
  return {
    ...source,
    ...source.errors,
    Kafka: source.defineKafka({ producer, consumer, admin }),
  } as unknown as Library
}

/** Short delays, so that groups form and errors surface quickly. */
export const quickConsumer = { heartbeatInterval: 100, maxWaitTimeInMs: 100 }
export const quickRetry = { initialRetryTime: 20, maxRetryTime: 400, retries: 10 }
