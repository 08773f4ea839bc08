/**
 * A conversation is a text. Lines that begin with `> ` are commands to a quorum, the lines below each are
 * what it led to, and `#` begins a comment. Nothing happens by itself: syncs end, hard states become durable and
 * messages arrive by commands.
 *
 *     > members 1 2 3              a new quorum with empty logs in epoch 0
 *     > members 1 2 3 epoch 8      the same, where all members have seen epoch 8
 *     > members 1 2 3 and 4 5      the same, with two members that do not vote
 *     > log 2: 1 1 4               the durable log of 2 has entries of these epochs; only at first
 *     > campaign 1                 1 campaigns, as after an election timeout
 *     > propose 1: a b*3           the leader appends a batch of one record, and one of 3
 *     > tick 150                   150 ms pass for all members; `tick 150: 2` for one of them
 *     > sync 1                     the log of 1 becomes durable; in two steps: `sync begin 1`, `sync end 1`
 *     > hard state 1               the hard state of 1 becomes durable
 *     > deliver 1->2               the oldest message on this link arrives; `deliver 1->2 all`: all of them
 *     > repeat 1->2                the oldest message on this link arrives again, after the others
 *     > drop 1->2                  all messages on this link are lost
 *     > cut 1->2                   this link loses every message; `cut 1`: all links of 1; `heal` all
 *     > lost 1->2                  the connection from 1 to 2 broke
 *     > refused 1: 2               the connection from 1 to 2 was refused
 *     > transfer 1->2              the leader transfers leadership to 2
 *     > resign 1->2                the leader steps down, and tells 2 to campaign
 *     > confirm 1: 7               the leader is asked, as readIndexId 7, whether it still leads
 *     > sessions 1 2 3             these brokers exchange heartbeats; the session of 2 is 20, then 21, ...
 *     > session up 1: 2            1 receives broker heartbeats of 2
 *     > session down 1: 2 heard 300  1 receives no broker heartbeats of 2 any more, and last did at 300
 *     > session ended 1            the session of 1 has ended
 *     > voters 1: 2 3 4            the leader changes the voters; `abandon 1` cancels the change
 *     > observers 1: 5             the leader replicates to 5, too
 *     > trim 1: 5                  the log of 1 begins at position 5; an image has the state below it
 *     > install 3                  the image that 3 has received replaces its log durably
 *     > unsynced                   from now on, disks may lose what is durable (flush.messages above 1)
 *     > wiped 3                    3 restarts with an empty disk
 *     > crash 3                    3 stops, and loses its messages and what was not durable
 *     > restart 3
 *     > chunk 2                    members that start from now on append two entries at most
 *     > settle                     disks and links work until nothing is left; `settle 1 2`: these disks
 *     > quietly settle             the same without output; `quietly` works with every command
 *     > status                     the role, epoch and log of each member
 */
import assert from 'node:assert/strict'
import type { Message } from '../../src/raft/message.ts'
import { describeMembership, describeMessage } from './describe.ts'
import { type Disk, describeEntries, type Entry, endOf, Member } from './member.ts'

const settings = {
  electionTimeoutMs: 1000,
  heartbeatMs: 100,
  appendBytesMax: 1000,
  inflightBytesMax: 1000,
  inflightAppendsMax: 4,
}

type MessageInFlight = { from: number; to: number; message: Message<readonly Entry[]> }

export class Conversation {
  readonly #disks = new Map<number, Disk>()
  readonly #members = new Map<number, Member>()
  readonly #links = new Map<string, MessageInFlight[]>()
  readonly #cut = new Set<string>()
  readonly #sessions = new Map<number, { session: number; up: Set<number> }>()
  #ids: number[] = []
  #voters: number[] = []
  #nowMs = 0
  #isUnsynced = false
  #appendEntriesMax = 100
  #output: string[] = []
  #isSilent = false

  /** Carries out one command and returns its output. */
  run(line: string): string[] {
    this.#output = []
    const [, quietly, verb, rest] = /^(quietly )?(\w+) ?(.*)$/.exec(line) ?? []
    assert.ok(verb !== undefined && rest !== undefined, `invalid command: ${line}`)
    this.#isSilent = quietly !== undefined
    this.#runCommand(verb, rest)
    this.#isSilent = false
    return this.#output
  }

  #runCommand(verb: string, rest: string): void {
    const numbers = (rest.match(/\d+/g) ?? []).map(Number)
    const [first = 0, second = 0] = numbers
    switch (verb) {
      case 'members': {
        const [ids = '', epoch = '0'] = rest.split(' epoch ')
        const [voters = '', others = ''] = ids.split(' and ')
        this.#voters = voters.split(' ').map(Number)
        this.#ids = [...this.#voters, ...(others.match(/\d+/g) ?? []).map(Number)]
        this.#nowMs = 0
        this.#links.clear()
        this.#cut.clear()
        this.#sessions.clear()
        this.#members.clear()
        for (const id of this.#ids) {
          this.#disks.set(id, { entries: [], hardState: { epoch: Number(epoch), votedFor: -1 } })
        }
        this.#start(this.#ids)
        break
      }
      case 'log': {
        const entries = numbers.slice(1).map((epoch, at) => ({
          at,
          width: 1,
          epoch,
          label: epoch === numbers[at] && at > 0 ? `${epoch}` : 'E',
        }))
        const hardState = this.#disks.get(first)?.hardState ?? { epoch: 0, votedFor: -1 }
        this.#disks.set(first, { entries, hardState })
        this.#start([first])
        break
      }
      case 'campaign':
        this.#member(first).raft.step({ type: 'campaign', nowMs: this.#nowMs })
        break
      case 'propose':
        for (const batch of rest.replace(/^\d+: ?/, '').split(' ')) {
          const [label = '', records = '1'] = batch.split('*')
          this.#member(first).propose(label, Number(records))
        }
        break
      case 'tick':
        this.#nowMs += first
        for (const id of numbers.length > 1 ? numbers.slice(1) : this.#members.keys()) {
          this.#members.get(id)?.raft.step({ type: 'tick', nowMs: this.#nowMs })
        }
        break
      case 'sync':
        if (!rest.startsWith('end')) this.#member(first).beginSync()
        if (!rest.startsWith('begin')) this.#member(first).endSync()
        break
      case 'hardState':
        this.#post(first, this.#member(first).endHardState(this.#nowMs))
        break
      case 'deliver':
        do this.#deliver(first, second)
        while (rest.endsWith('all') && this.#link(first, second).length > 0)
        break
      case 'repeat':
        this.#link(first, second).push(...this.#link(first, second).slice(0, 1))
        break
      case 'drop':
        this.#links.delete(`${first}->${second}`)
        break
      case 'cut':
        for (const id of this.#ids) {
          if (rest.includes('->')) this.#cut.add(`${first}->${second}`)
          else if (id !== first) this.#cut.add(`${first}->${id}`).add(`${id}->${first}`)
        }
        for (const link of this.#cut) this.#links.delete(link)
        break
      case 'heal':
        this.#cut.clear()
        break
      case 'lost':
        this.#member(first).raft.step({ type: 'connectionLost', peer: second })
        break
      case 'transfer':
        this.#member(first).raft.step({ type: 'transferLeadership', to: second, nowMs: this.#nowMs })
        break
      case 'resign':
        this.#member(first).raft.step({ type: 'resign', to: second, nowMs: this.#nowMs })
        break
      case 'voters':
        this.#member(first).raft.step({
          type: 'changeVoters',
          revision: 0,
          voters: numbers.slice(1),
          nowMs: this.#nowMs,
        })
        break
      case 'sessions':
        this.#sessions.clear()
        for (const id of numbers) this.#sessions.set(id, { session: id * 10, up: new Set(numbers) })
        break
      case 'session':
        this.#session(rest.split(' ')[0] ?? '', first, second, numbers[2] ?? 0)
        break
      case 'refused':
        this.#member(first).raft.step({ type: 'connectionRefused', peer: second, nowMs: this.#nowMs })
        break
      case 'confirm':
        this.#member(first).raft.step({ type: 'confirmLeadership', readIndexId: second, nowMs: this.#nowMs })
        break
      case 'abandon':
        this.#member(first).raft.step({ type: 'cancelVoterChange' })
        break
      case 'observers':
        this.#member(first).raft.step({ type: 'observers', observers: numbers.slice(1), nowMs: this.#nowMs })
        break
      case 'trim':
        this.#member(first).trim(second)
        break
      case 'install':
        this.#member(first).endInstall()
        break
      case 'unsynced':
        this.#isUnsynced = true
        for (const { raft } of this.#members.values())
          raft.step({ type: 'configure', mayLoseCommitted: true })
        break
      case 'wiped':
        this.#disks.set(first, { entries: [], hardState: { epoch: 0, votedFor: -1 } })
        this.#start([first])
        break
      case 'chunk':
        this.#appendEntriesMax = first
        break
      case 'crash':
        for (const id of numbers) this.#members.delete(id)
        for (const link of this.#links.keys()) {
          if (numbers.includes(Number.parseInt(link, 10))) this.#links.delete(link)
        }
        break
      case 'restart':
        this.#start(numbers)
        break
      case 'settle':
        this.#settle(numbers.length > 0 ? numbers : this.#ids)
        break
      case 'status':
        this.#status()
        break
      default:
        assert.fail(`unknown command: ${verb}`)
    }
    this.#turn()
  }

  /** The session of `peer`, or of `id` itself, begins or ends for member `id`. */
  #session(change: string, id: number, peer: number, heardMs: number): void {
    const { raft } = this.#member(id)
    const own = this.#sessions.get(id)
    if (change === 'up') {
      own?.up.add(peer)
      raft.step({ type: 'peerSessionUp', peer, session: this.#sessions.get(peer)?.session ?? 0 })
    } else if (change === 'down') {
      own?.up.delete(peer)
      raft.step({ type: 'peerSessionDown', peer, heardMs, contactMs: heardMs })
    } else {
      assert.equal(change, 'ended')
      if (own !== undefined) own.session++
      raft.step({ type: 'sessionEnded' })
    }
  }

  #settle(disks: readonly number[]): void {
    for (let rounds = 0; ; rounds++) {
      assert.ok(rounds < 1000, 'the quorum settles')
      this.#turn()
      let hasWorked = false
      for (const [id, member] of this.#members) {
        if (!disks.includes(id)) continue
        if (member.wantsHardState) {
          hasWorked = true
          this.#post(id, member.endHardState(this.#nowMs))
        }
        if (member.wantsInstall) {
          hasWorked = true
          member.endInstall()
        }
        if (member.wantsSync) {
          hasWorked = true
          member.endSync()
        }
      }
      this.#turn()
      for (const [link, messages] of this.#links) {
        const [from = 0, to = 0] = link.split('->').map(Number)
        for (let left = messages.length; left > 0; left--) {
          hasWorked = true
          this.#deliver(from, to)
        }
      }
      if (!hasWorked) return
    }
  }

  #turn(): void {
    for (const [id, member] of this.#members) this.#post(id, member.turn())
  }

  #post(from: number, envelopes: readonly { to: number; message: MessageInFlight['message'] }[]): void {
    for (const { to, message } of envelopes) {
      const isLost = this.#cut.has(`${from}->${to}`)
      this.#print(`${from}->${to} ${describeMessage(message)}${isLost ? '  (lost)' : ''}`)
      if (!isLost) this.#link(from, to).push({ from, to, message })
    }
  }

  #deliver(from: number, to: number): void {
    const next = this.#link(from, to).shift()
    assert.ok(next !== undefined, `no message is in flight on ${from}->${to}`)
    this.#members.get(to)?.receive(from, next.message, this.#nowMs)
    this.#turn()
  }

  #link(from: number, to: number): MessageInFlight[] {
    const link = `${from}->${to}`
    const messages = this.#links.get(link) ?? []
    this.#links.set(link, messages)
    return messages
  }

  #start(ids: readonly number[]): void {
    for (const id of ids) {
      const disk = this.#disks.get(id)
      assert.ok(disk !== undefined, `there is no member ${id}`)
      const options = {
        id,
        voters: this.#voters,
        settings,
        // The election timeouts of the members are 1100 ms, 1200 ms, ...
        random: () => id / 10,
        liveness: {
          sessionWith: (peer: number) => {
            const sessions = this.#sessions.get(id)
            return sessions?.up.has(peer) === true ? sessions.session : 0
          },
          keeps: () => true,
          contactMs: () => this.#nowMs,
          isUnreachable: () => false,
        },
        mayLoseCommitted: this.#isUnsynced,
        appendEntriesMax: this.#appendEntriesMax,
        onLine: (line: string) => this.#print(line),
      }
      this.#members.set(id, new Member(options, disk, this.#nowMs))
    }
  }

  #status(): void {
    for (const id of this.#ids) {
      const member = this.#members.get(id)
      if (member === undefined) {
        this.#print(`${id} down, on disk ${endOf(this.#disks.get(id)?.entries ?? [])}`)
        continue
      }
      const { role, epoch, isReady, leaderId, highWatermark, durablePosition } = member.raft
      const { membership, isMembershipCommitted } = member.raft
      const voters = membership.position < 0 ? '' : `, ${describeMembership(membership)}`
      const uncommitted = isMembershipCommitted || membership.position < 0 ? '' : ' (open)'
      const state = `${id} ${role}${isReady ? ', ready' : ''}, epoch ${epoch}, leader ${leaderId}${voters}${uncommitted}`
      this.#print(
        `${state}, durable ${durablePosition}, hw ${highWatermark}: ${describeEntries(member.entries)}`,
      )
    }
  }

  #member(id: number): Member {
    const member = this.#members.get(id)
    assert.ok(member !== undefined, `member ${id} is up`)
    return member
  }

  #print(line: string): void {
    if (!this.#isSilent) this.#output.push(line)
  }
}

/** Carries out the commands of a text again. Returns the text with their output of now. */
export function replay(text: string): string {
  const conversation = new Conversation()
  const lines: string[] = []
  for (const line of text.split('\n')) {
    if (line.startsWith('> ')) lines.push(line, ...conversation.run(line.slice(2)))
    else if (line === '' || line.startsWith('#')) lines.push(line)
  }
  return lines.join('\n')
}
