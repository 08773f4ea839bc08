import t from 'tap'
import type { ShareConsumerOptions } from '../../../client/client.ts'
import { shareSettingsOf } from '../../../client/share/share-settings.ts'

t.test('invalid options are refused by name', async (t) => {
  const refused: [object, RegExp][] = [
    [{ groupId: undefined }, /groupId must be/],
    [{ topics: 'jobs' }, /topics: expected a list/],
    [{ topics: [] }, /at least one topic/],
    [{ concurrency: 0 }, /concurrency must be a whole number/],
    [{ concurrency: 1.5 }, /concurrency must be a whole number/],
    [{ concurrency: '4' }, /concurrency must be a number/],
    [{ concurency: 4 }, /did you mean 'concurrency'/],
    [{ from: 7 }, /from must be 'beginning' or 'end'/],
    [{ retryDelayMs: -1 }, /retryDelayMs must be/],
    [{ handlerTimeoutMs: Number.NaN }, /handlerTimeoutMs must be/],
    [{ deadLetter: 'dead' }, /deadLetter: expected an object with topic/],
    [{ deadLetter: { topic: 'jobs' } }, /would be redelivered in a loop/],
    [{ deadLetter: { topic: 'dead', deliveriesMax: 0 } }, /deliveriesMax must be/],
    [{ isolation: 'read_committed' }, /set the group config share\.isolation\.level/],
  ]
  for (const [options, message] of refused) {
    const all = { groupId: 'g', topics: ['jobs'], ...options } as ShareConsumerOptions
    t.throws(() => shareSettingsOf(all), { code: 'INVALID_ARGUMENT', message })
  }
})
