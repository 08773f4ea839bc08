/** Resolves the regular expressions to which the members of one group subscribe. */

import { onTopic } from '../../base/acl.ts'
import { assert } from '../../base/assert.ts'
import type { Authorizer } from '../../base/authorizer.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import { compilePattern, type Pattern } from '../../io/patterns.ts'
import type { ClusterState, Topic } from '../../machines/cluster/state.ts'
import type { ModernMember, Profile } from '../../machines/groups/modern/member.ts'
import { WorkCounter } from '../../machines/groups/work-counter.ts'
import type { Steps } from '../../machines/image-codec.ts'
import { isInternalTopic } from '../partitions/internal-topics.ts'

interface Matcher {
  readonly pattern: Pattern
  /** Each topic is matched once, however often the group rebalances. */
  readonly verdicts: WeakMap<Topic, boolean>
}

export class RegexMatches {
  readonly #image: Readonly<ClusterState>
  readonly #work = new WorkCounter()
  #matchers = new Map<string, Matcher>()

  constructor(image: Readonly<ClusterState>) {
    this.#image = image
  }

  /** Compiles the members' regular expressions, and forgets all others. */
  async prepare(members: readonly ModernMember[], loopBudget: LoopBudget): Promise<void> {
    const matchers = new Map<string, Matcher>()
    for (const regex of new Set(members.map(({ profile }) => profile.subscription.regex))) {
      if (regex === '') continue
      await loopBudget.yieldIfSpent()
      matchers.set(
        regex,
        this.#matchers.get(regex) ?? { pattern: await compilePattern(regex), verdicts: new WeakMap() },
      )
    }
    this.#matchers = matchers
  }

  /** The names of the matching topics that the member may describe. Internal topics never match. */
  *topicsOf(
    { subscription, principal, clientHost }: Profile,
    authorizer: Authorizer | null,
  ): Steps<string[]> {
    const matcher = this.#matchers.get(subscription.regex)
    assert(matcher !== undefined, 'a regular expression is prepared before it is resolved')
    const { pattern, verdicts } = matcher
    // ACLs do not depend on the listener.
    const origin = { listener: '', principal, address: clientHost.replace(/^\//, '') }
    const permissions = authorizer?.permissionsOf(origin, 'ConsumerGroupHeartbeat')
    const names: string[] = []
    for (const topic of Array.from(this.#image.topics.all())) {
      const { name } = topic
      const known = verdicts.get(topic)
      const isMatch = known ?? (!isInternalTopic(name) && pattern.testExact(name))
      verdicts.set(topic, isMatch)
      if (isMatch && permissions?.has(onTopic('Describe', name)) !== false) names.push(name)
      if (this.#work.isStepOver(known === undefined ? name.length * pattern.programSize() : 4)) yield
    }
    return names
  }
}
