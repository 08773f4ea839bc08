// Not under a test runner, which would report the rejection itself.
import { simulate } from 'lograft/testing'

await simulate({ seed: 4, nodes: 1 }, () => void Promise.reject(new Error('forgotten'))).catch((error) =>
  console.log(error.message),
)
