import { timeUnits } from '../../../base/units.ts'

const { s, min, h, d } = timeUnits
const steps = [
  ...[1, 2, 5, 10, 15].map((n) => n * s),
  ...[0.5, 1, 2, 5, 10, 15].map((n) => n * min),
  ...[0.5, 1, 2, 3, 6].map((n) => n * h),
  ...[0.5, 1, 2, 5, 10, 30, 100].map((n) => n * d),
]
const intervalsMax = 4

/** Round ages for the labels of a time axis, from one that is at least `oldestMs` down to 0. */
export function ageTicks(oldestMs: number): number[] {
  const years = Math.ceil(oldestMs / intervalsMax / (365 * d))
  const stepMs = steps.find((one) => one * intervalsMax >= oldestMs) ?? years * 365 * d
  const intervals = Math.max(1, Math.ceil(oldestMs / stepMs))
  return Array.from({ length: intervals + 1 }, (_, at) => (intervals - at) * stepMs)
}
