/** Resolves the regular expressions to which the members of one group subscribe. */

import { assert } from '../../base/assert.ts'
import type { Steps } from '../../base/steps.ts'
import type { LoopBudget } from '../../io/loop-budget.ts'
import { compilePattern, type Pattern } from '../../io/patterns.ts'
import type { ClusterState, Topic } from '../../machines/cluster/state.ts'
import type { ModernMember, Profile } from '../../machines/groups/modern/member.ts'
import { WorkCounter } from '../../machines/groups/work-counter.ts'
import type { Authorizer } from '../../machines/security/authorizer.ts'
import { onTopic } from '../../protocol/acl.ts'
import { isInternalTopic } from '../partitions/internal-topics.ts'

interface Matcher {
  readonly pattern: Pattern
  /** Caches whether each topic matches, so that a rebalance does not run the pattern again. */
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
    // Leave the listener empty, because ACLs do not depend on it.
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
