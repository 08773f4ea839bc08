/** Which broker must know of which change of a topic. */
import t from 'tap'
import { confirm, confirmedBy, type TopicStates } from './admin.ts'

t.test(
  'a deletion binds the broker that confirmed it, and not the one that confirmed the creation',
  async (t) => {
    const [creator, deleter] = [{ connection: {} }, { connection: {} }]
    const topics: TopicStates = new Map()
    confirm(topics, 'scratch', 'exists', creator)
    t.strictSame([...confirmedBy(creator, topics)], [['scratch', 'exists']])
    confirm(topics, 'scratch', 'deleted', deleter)
    t.strictSame([...confirmedBy(deleter, topics)], [['scratch', 'deleted']])
    t.strictSame([...confirmedBy(creator, topics)], [])
  },
)
