/** Durations and sizes as people write them, such as 7d and 10GiB. Tools convert them; brokers accept only numbers. */

const unitMs: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1000,
  m: 60_000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000,
}

/** The accepted units for error messages, by the last word of a config's name. */
export const unitNames = {
  ms: 'ms, s, m or min (minutes), h, d, w',
  bytes: 'B, kB, MB, GB, TB, KiB, MiB, GiB, TiB',
} as const

const durationTerm = /(\d+(?:\.\d+)?) ?(ms|min|[smhdw]) ?/gy

/** Parses 90s, 1.5h or 1h30m to milliseconds. Returns null for any other text, also for a number without a unit. */
export function parseDuration(text: string): number | null {
  const terms = [...text.trim().matchAll(durationTerm)]
  if (terms.length === 0 || terms.map(([term]) => term).join('') !== text.trim()) return null
  let totalMs = 0
  let previousMs = Infinity
  for (const [, number, unit = ''] of terms) {
    const ms = unitMs[unit] ?? 0
    // Units must descend: whoever writes 6m1d means months, and would get a retention of one day.
    if (ms >= previousMs) return null
    totalMs += Number(number) * ms
    previousMs = ms
  }
  return rounded(totalMs)
}

/** Parses 512B, 50MB or 1.5GiB to bytes. Returns null for any other text: 1G may be either base, and 1Gb may be bits. */
export function parseSize(text: string): number | null {
  const [, number, prefix, binary] = /^(\d+(?:\.\d+)?) ?(?:([kKMGT])(i)?)?B$/.exec(text.trim()) ?? []
  const power = prefix === undefined ? 0 : 'KMGT'.indexOf(prefix.toUpperCase()) + 1
  return rounded(Number(number) * (binary === undefined ? 1000 : 1024) ** power)
}

function rounded(number: number): number | null {
  return Number.isSafeInteger(Math.round(number)) ? Math.round(number) : null
}

/**
 * Converts the durations of `*.ms` configs and the sizes of `*.bytes` configs to Kafka's numbers. Every other value
 * stays as it is, for the broker to accept or reject.
 */
export function withPlainUnits(configs: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(configs).map(([name, text]) => [name, String(plainNumber(name, text) ?? text)]),
  )
}

function plainNumber(name: string, text: string): number | null {
  if (name.endsWith('.ms')) return parseDuration(text)
  return name.endsWith('.bytes') ? parseSize(text) : null
}
