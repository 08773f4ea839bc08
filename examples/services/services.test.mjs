import { test } from 'node:test'
import { simulate } from 'lograft/testing'
import { options, scenario } from './scenario.mjs'

for (const entry of ['express/src/main.js', 'nest/src/main.ts', 'typescript/src/main.ts']) {
  test(entry, () => simulate({ ...options, seeds: 5 }, (simulation) => scenario(entry, simulation)))
}
