import { test } from 'node:test'
import { simulate } from 'lograft/testing'
import { scenario } from './scenario.mjs'

test('each accepted order is paid, and charged once', () =>
  simulate({ seeds: 20, file: 'kafka.yaml', http: false }, scenario))
