/** The largest delay of Node's timers, almost 25 days. With a longer one, a timer fires at once. */
export const timerDelayMsMax = 2 ** 31 - 1

/** Limits a timeout that a user has chosen to what Node's timers accept. */
export const timerDelay = (ms: number): number => Math.min(ms, timerDelayMsMax)
