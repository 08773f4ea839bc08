/** A long computation as a generator, which yields wherever the caller may pause it. */
export type Steps<Result> = Generator<void, Result, void>

export function runSteps<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
  }
}
