/**
 * The settings, one row each, under Kafka's own names; a setting that Kafka does not have starts with
 * `lograft.`. This table, with topic-table.ts, is the only place that knows a default or a bound: parsing,
 * checking, DescribeConfigs and the documentation are derived from it.
 *
 * A row of `lograft.` needs an operator with a reason to change it, and says what that reason is. Other
 * values are constants next to the code that uses them, or knobs (knobs.ts) where tests vary them.
 */

import { groupTable } from './group-table.ts'
import { listenerTable } from './listener-table.ts'
import { remoteTable } from './remote-table.ts'
import { boolean, int, long, type Row, row, text, unlimited } from './row.ts'
import { saslTable } from './sasl-table.ts'
import { tlsTable } from './tls-table.ts'
import { topicTable } from './topic-table.ts'

export const rackAwareSelector = 'org.apache.kafka.common.replica.RackAwareReplicaSelector'

const connectionLimit = {
  min: 0,
  scope: 'dynamic',
  refusedAtRunTime: { 0: 'must not be 0: no client could connect to change it again' },
} as const

export const table = {
  ...topicTable,
  'authorizer.class.name': text(
    '',
    "Turns ACLs on. Set it on every broker. All accepted class names select the same built-in authorizer. They are Kafka's StandardAuthorizer, AclAuthorizer and SimpleAclAuthorizer.",
    {
      oneOf: [
        '',
        'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'kafka.security.authorizer.AclAuthorizer',
        'kafka.security.auth.SimpleAclAuthorizer',
      ],
    },
  ),
  'lograft.acls.ignore': boolean(
    false,
    'Whether a broker without authorizer.class.name starts in a cluster that has ACLs, and ignores them. Its clients may then do everything, for the whole cluster.',
  ),
  'super.users': text(
    '',
    'The principals that ACLs do not restrict, separated by semicolons: User:admin;User:ops. Brokers need no entry.',
    {
      format: {
        // Kafka accepts any type of principal, although its own clients are all users.
        pattern: /^(?!.*,\s*User:)\s*([A-Z]\w*:[^;]+)?(;\s*([A-Z]\w*:[^;]+)?)*$/,
        description: 'principals separated by semicolons, such as User:admin;User:ops',
      },
    },
  ),
  'allow.everyone.if.no.acl.found': boolean(
    false,
    'Whether everyone may access a resource that no ACL names. Otherwise only super users may. That includes the cluster: until it has an ACL, anyone can create ACLs and delete any topic.',
  ),
  ...listenerTable,
  ...saslTable,
  ...tlsTable,

  // -- topics: creation -------------------------------------------------------------------------------------
  'auto.create.topics.enable': boolean(
    true,
    'Whether a client that asks for the metadata of an unknown topic creates it.',
  ),
  'num.partitions': int(1, 'The default number of partitions of a new topic.', { min: 1 }),
  'default.replication.factor': int(
    3,
    'The default replication factor of a new topic. Unless it is set, a cluster with fewer hosts ' +
      'puts one replica on each, and raises the topic to three when it has three hosts.',
  ),
  'delete.topic.enable': boolean(true, 'Whether topics can be deleted.'),
  'lograft.partitions.max': int(
    20_000,
    'How many partitions the cluster may have. The default is lowered so that all take at most a fifth of the heap. Raise it when new topics are rejected and the brokers have the memory and files.',
    { min: 1 },
  ),

  // -- logs: files and memory -------------------------------------------------------------------------------
  'log.retention.check.interval.ms': long(
    300_000,
    'How often the broker looks for segments to remove, in ms. Unless it is set, it does not apply to topics with prompt retention.',
    { min: 1 },
  ),
  'lograft.clock.jump.wait.ms': long(
    86_400_000,
    'For how long the retention of partitions with one replica ignores a jump of the clock, in ms, so that an operator can correct it. 0 accepts the new time at once.',
    { min: 0, scope: 'dynamic' },
  ),
  'lograft.snapshot.upload.timeout.ms': long(
    3_600_000,
    'How long the upload of a snapshot may make no progress, in ms, before its chunks are removed. Raise it for applications that pause ' +
      'for longer while they save. The chunks are gone within about twice that time, and on a full disk within two retention checks.',
    { min: 1000 },
  ),
  'log.cleaner.enable': boolean(true, 'Whether this broker compacts the topics with cleanup.policy=compact.'),
  'log.cleaner.backoff.ms': long(
    15_000,
    'How long the broker waits when it has found no log to compact, in ms.',
    { min: 0, scope: 'dynamic' },
  ),
  'log.cleaner.dedupe.buffer.size': long(
    134_217_728,
    'Memory for the keys of the log that is being compacted, in bytes, 32 for each key. A log with more keys takes several rounds. The ' +
      'default is lowered to a sixteenth of the memory that the process may use.',
    { min: 1_048_576, scope: 'dynamic' },
  ),
  'log.cleaner.io.max.bytes.per.second': row(
    'double',
    unlimited,
    'How fast logs are compacted: the bytes that are read and written, per second. Compaction leaves CPU time to clients by itself, so lower this only for a slow disk; -1 for no limit.',
    { min: 1, negative: unlimited, scope: 'dynamic' },
  ),
  'producer.id.expiration.ms': int(
    86_400_000,
    'How long the broker remembers an idempotent producer that is idle, in ms.',
    { min: 1, scope: 'dynamic' },
  ),
  'lograft.partition.producers.max': int(
    100_000,
    'How many idempotent and transactional producers a partition remembers. At the limit, the least recently used ones without an open transaction expire early. Raise it when more producers than that write to one partition at the same time. When all partitions together reach their share of the heap, those with the most producers expire theirs first.',
    { min: 1, max: 8_000_000 },
  ),
  'lograft.files.open.max': int(
    0,
    'How many files all logs together keep open. 0 stands for half of what the system allows this process, at most 65536; connections get the rest. ' +
      'Lower it when other parts of the process need file descriptors.',
    { min: 0 },
  ),
  'lograft.tail.bytes.max': int(
    33_554_432,
    'Memory for the newest small batches of all logs together, in bytes. Followers and consumers read them there, until they are written to ' +
      'their segments in large pieces. Raise it for many busy partitions, lower it where memory is short; commits need 1 MiB even with 0.',
    { min: 0 },
  ),
  'lograft.buffers.bytes.max': int(
    33_554_432,
    'Memory that is kept for the next reads from sockets and files, in bytes. Lower it where memory is short; 0 turns it off, which ' +
      'costs CPU time.',
    { min: 0 },
  ),
  'lograft.preallocate.bytes.max': int(
    262_144,
    'Space that is preallocated with zeros after small batches, in bytes, so that a sync does not have to grow the file; only where flush.messages is 1. It has ' +
      'almost no effect in a cluster. Lower it when thousands of partitions share a small disk; 0 turns it off.',
    { min: 0, max: 16_777_216 },
  ),
  'lograft.disk.free.bytes.min': long(
    268_435_456,
    'Free space on the disk, in bytes, below which the broker hands over its partitions and stores no new records. It is capped at a ' +
      'sixteenth of the disk, even if it is set. It is also the largest size of the reserve, which the broker allocates for the writes that free space. ' +
      '0 turns the check off, and leaves a reserve of 64 KiB.',
    { min: 0 },
  ),
  'lograft.scrub.bytes.per.second': long(
    8_388_608,
    'How fast the broker reads its logs to find damage, in bytes per second. Lower it when that disturbs a slow disk; 0 ' +
      'turns it off.',
    { min: 0 },
  ),
  'lograft.scrub.interval.ms': long(
    21_600_000,
    'The time from the beginning of one search for damage in all logs to the beginning of the next. A search that takes longer delays the next one.',
    { min: 1000 },
  ),

  ...remoteTable,

  // -- groups -----------------------------------------------------------------------------------------------
  ...groupTable,
  'offsets.topic.num.partitions': int(
    4,
    'How many partitions the internal topic of consumer groups has. It is fixed when the topic is created.',
    { min: 1 },
  ),
  'group.initial.rebalance.delay.ms': int(
    3000,
    'How long an empty group waits for more members before it assigns partitions, in ms.',
    { negative: 0 },
  ),
  'group.min.session.timeout.ms': int(
    6000,
    'The shortest session timeout that a group member may ask for, in ms.',
  ),
  'group.max.session.timeout.ms': int(
    1_800_000,
    'The longest session timeout that a group member may ask for, in ms.',
  ),
  'group.max.size': int(
    2_147_483_647,
    'How many members a group may have. Further ones get GROUP_MAX_SIZE_REACHED.',
    { min: 1 },
  ),
  'lograft.groups.max': int(
    100_000,
    'How many groups the cluster may have, in equal shares for the partitions of __consumer_offsets. Raise it when new groups are rejected and the brokers have the memory. As many groups may have configs.',
    { min: 1 },
  ),
  'offsets.retention.minutes': int(
    10_080,
    'If set, the offsets of a group without members expire after this many minutes, and so do those of topics to which a group no longer subscribes. Otherwise offsets stay at least this long, and then until their memory is needed. Pinned groups, share groups and replay marks never expire.',
    { min: 1 },
  ),
  'offsets.retention.check.interval.ms': long(
    600_000,
    'How often the broker looks for expired offsets, in ms.',
    { min: 1 },
  ),
  'transaction.max.timeout.ms': int(
    900_000,
    'The longest timeout that a transactional producer may ask for, in ms. A transaction that takes longer than its timeout is aborted.',
    { min: 1 },
  ),
  'transactional.id.expiration.ms': int(
    604_800_000,
    'How long a transactional id is remembered after its last use, in ms.',
    { min: 1 },
  ),
  'lograft.transactional.ids.max': int(
    4_000_000,
    'How many transactional ids the cluster remembers, in equal shares of at most 8 million for the partitions of __transaction_state. At the limit, the least recently used idle ids expire early. The default is lowered so that all take at most an eighth of the heap. Raise it when idle producers lose their ids and the brokers have the memory.',
    { min: 1 },
  ),
  'transaction.state.log.num.partitions': int(
    4,
    'How many partitions the internal topic of transactions has. It is fixed when the topic is created.',
    { min: 1 },
  ),
  'offset.metadata.max.bytes': int(
    4096,
    'The maximum size of the metadata of a committed offset, in bytes.',
    {
      negative: 0,
    },
  ),

  // -- the listener -----------------------------------------------------------------------------------------
  'socket.request.max.bytes': int(
    104_857_600,
    'The largest request that is accepted, in bytes. The default is lowered to an eighth of the memory that the process may use.',
    { min: 1 },
  ),
  'queued.max.requests': int(
    500,
    'How many requests of all connections may be in progress at once, besides one of each connection.',
    { min: 1 },
  ),
  'lograft.requests.bytes.max': int(
    268_435_456,
    'Memory for requests in progress, in bytes. Beyond it the broker stops reading large requests. The default is lowered to an eighth of ' +
      'the memory that the process may use.',
    { min: 1_048_576 },
  ),
  'lograft.responses.bytes.max': int(
    268_435_456,
    'Memory for responses that are being read from disk or wait for slow clients, in bytes. Beyond it fetches get fewer records, or ' +
      'wait. The default is lowered to an eighth of the memory that the process may use.',
    { min: 1_048_576 },
  ),
  'lograft.connection.stalled.ms': int(
    60_000,
    'How long a client may leave a response unread before it is disconnected, in ms. Raise it when consumers stop reading for longer.',
    { min: 100 },
  ),
  'max.connections': int(
    2_147_483_647,
    'How many connections clients may have open. Up to 50 further ones wait for 30 s. It does not apply to HTTP. listener.name.NAME.max.connections limits one listener, also the name http, but not the controller listener.',
    {
      ...connectionLimit,
      per: 'listener',
    },
  ),
  'max.connections.per.ip': int(
    2_147_483_647,
    'How many connections clients at one address may have open. Further ones are closed. HTTP connections are counted separately. With 0, only the hosts of the overrides are admitted.',
    connectionLimit,
  ),
  'max.connections.per.ip.overrides': row(
    'list',
    '',
    'Replaces max.connections.per.ip for single hosts, as HOST:COUNT separated by commas; 0 keeps a host out. Names are resolved at startup. One without an address is rejected. A limit of 0 also applies to the port for brokers.',
    {
      format: {
        pattern: /^([\w.:%[\]-]+\s*:\s*\+?\d+(,|$))*$/,
        description: 'HOST:COUNT separated by commas, such as 10.0.0.7:0,[::1]:100',
      },
    },
  ),
  'max.connection.creation.rate': int(
    2_147_483_647,
    'How many new connections a second the broker accepts from all clients together. It allows a burst of 11 s. A further connection waits up to 1 s and is then closed. It can also be set for one listener.',
    { min: 0, per: 'listener' },
  ),
  'connections.max.idle.ms': long(
    600_000,
    'How long a connection may be idle before it is closed, in ms; -1 for no limit.',
    {
      min: 1,
      negative: unlimited,
    },
  ),
  'fetch.max.bytes': int(57_671_680, 'The largest response to a fetch, in bytes.', { min: 1024 }),
  'max.incremental.fetch.session.cache.slots': int(
    1000,
    'How many fetch sessions the broker keeps. A consumer without one lists all its partitions in every fetch; 0 turns sessions off. When all are taken, a new session evicts one that was unused for two minutes, or a smaller one that is older than that. Only the principal that opened a session can use it.',
    { min: 0 },
  ),
  'lograft.fetch.session.partitions.max': int(
    100_000,
    'How many partitions all fetch sessions together may have, at about 400 bytes each. The default is lowered on a small heap. Raise it when sessions are declined although ' +
      'slots are free.',
    { min: 0 },
  ),
  'replica.selector.class': text(
    '',
    'With org.apache.kafka.common.replica.RackAwareReplicaSelector, a leader sends consumers that set client.rack to an in-sync replica with the same broker.rack. Any other class leaves them with the leader.',
  ),
  'leader.replication.throttled.rate': long(
    unlimited,
    'Bytes per second that a leader sends to throttled replicas that are not in sync.',
    { min: 0, scope: 'dynamic' },
  ),
  'follower.replication.throttled.rate': long(
    unlimited,
    'Bytes per second that a broker receives for its throttled replicas that are not in sync. The leaders that send to it divide the rate equally, so it must be set with AlterConfigs.',
    { min: 0, scope: 'dynamic' },
  ),
  'max.request.partition.size.limit': int(2000, 'The maximum number of partitions in one request.', {
    min: 1,
  }),

  // -- the cluster ------------------------------------------------------------------------------------------
  'broker.rack': text('', 'The rack or zone of this broker. Replicas of a partition are spread over racks.'),
  'lograft.cluster.id': text(
    '',
    'The id of the cluster that this broker belongs to, as `lograft cluster status` prints it. Set it once the cluster exists: the broker then never creates a cluster and never joins a different one, even with an empty data directory.',
    {
      format: {
        pattern: /^([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})?$/,
        description: 'the UUID that `lograft cluster status` prints, in lower case',
      },
    },
  ),
  'lograft.host': text(
    '',
    'The name of the machine on which this broker runs. Set it when several brokers share one: a partition gets at most one replica on each host. Without it the broker is a host of its own.',
    { format: { pattern: /^[!-~]{0,255}$/, description: 'up to 255 ASCII characters without blanks' } },
  ),
  'lograft.peer.secret.file': text(
    '',
    'A file with a secret that all brokers of the cluster share. Set it when others can reach the port for brokers: without it anybody ' +
      'there may join.',
  ),
  'lograft.http.token.file': text(
    '',
    "A file with a token that HTTP clients can send as 'Authorization: Bearer TOKEN', to act as User:http-token. It turns anonymous access off. The file is read at startup, and holds one line in UTF-8 or UTF-16, without invisible characters. Blanks around the token do not count.",
  ),
  'lograft.http.allow.anonymous': boolean(
    false,
    'Whether HTTP requests without credentials are served, as User:ANONYMOUS, off loopback or on a secured broker. Without an authorizer they can read and change all data.',
  ),
  'lograft.http.allowed.hosts': row(
    'list',
    '',
    "The host names under which HTTP is served without authentication, besides localhost and the broker's own. Set it behind a proxy or a DNS alias; * accepts every name. The broker's own are its advertised hosts, loopback addresses, off loopback any IP address, and on a wildcard address the machine's name. Any port is accepted.",
  ),
  'lograft.http.idle.timeout.ms': int(
    72_000,
    "How long an HTTP connection stays open between requests, in ms. Keep it above a load balancer's idle timeout, or that may send a request on a closing connection and respond with 502. At a limit on connections, a new one replaces one that has been idle for 5 s.",
    { min: 1, max: 86_400_000 },
  ),
  'lograft.http.request.log': boolean(
    false,
    'Whether HTTP requests other than health probes are logged, as the event http.request at level info. Headers, query strings and bodies are never logged.',
    { scope: 'dynamic' },
  ),
  'lograft.http.tls': text(
    'auto',
    'Whether HTTP uses TLS: true, false, or auto for when the listener whose host it shares does, or listener.name.http.ssl.* is set.',
    { format: { pattern: /^(auto|true|false)$/i, description: 'auto, true or false' } },
  ),
  'lograft.election.timeout.ms': int(
    1500,
    'How long followers wait without hearing from their leader before they start an election, in ms. Raise it when brokers are far apart or ' +
      'often stall; lower it for a faster failover.',
    { min: 10 },
  ),
  'lograft.heartbeat.ms': int(
    150,
    'How often a leader sends a heartbeat, in ms. Change it with lograft.election.timeout.ms, of which it should be about a tenth.',
    { min: 1 },
  ),
  'lograft.slow.leader.ms': int(
    200,
    'The mean time from append to disk, in ms, above which a leader transfers leadership to a replica that is four times as fast. Raise it when ' +
      'leaders move too often on slow disks; 0 turns it off, and the deadline for a hung disk too.',
    { min: 0 },
  ),
  'lograft.broker.degraded': text(
    'auto',
    "When the broker is degraded, and so leads only what no other broker can: `auto` while its disk, CPU or link is far worse than its peers', `always`, or `never`.",
    { scope: 'dynamic', oneOf: ['auto', 'always', 'never'] },
  ),
  'broker.session.timeout.ms': int(
    9000,
    'How long an unreachable broker stays in the metadata of producers and consumers, in ms. Leaders fail over independently of it.',
  ),
  'auto.leader.rebalance.enable': boolean(
    true,
    'Whether leadership is transferred to the preferred leader, the first replica, when it is in sync.',
  ),
  'leader.imbalance.check.interval.seconds': long(
    300,
    'How often the broker checks whether preferred leaders should take over, in seconds. A new replica, as after a restore, a recovery or a reassignment, takes over as soon as its broker has caught up.',
    {
      min: 1,
    },
  ),
  'lograft.controllers': text(
    '',
    'The ids of the brokers that should be the controllers. A listed broker gets a vote when it is in sync, and the others then lose theirs. `lograft cluster add-controllers`, `decommission` and the balancer maintain it; only the dynamic default of all brokers counts.',
    {
      scope: 'dynamic',
      format: { pattern: /^(\d{1,10}(,\d{1,10})*)?$/, description: 'broker ids separated by commas' },
    },
  ),
  'lograft.balancer.enable': boolean(
    false,
    'Whether the controller moves replicas and leaders by itself: off absent brokers and full disks, and onto new brokers. Drains and the growth of topics to three replicas are carried out either way.',
    { scope: 'dynamic' },
  ),
  'lograft.balancer.absence.ms': long(
    900_000,
    "How long a broker must be unreachable before the balancer replaces its replicas, in ms. Set it above the longest planned outage. The balancer also waits this long after an operator's reassignment.",
    { min: 100, scope: 'dynamic' },
  ),
  'lograft.balancer.disk.percent': int(
    80,
    'How full a disk may be before the balancer moves replicas off it; 100 turns that off. It relieves and fills disks to 5 points below this value.',
    { min: 10, max: 100, scope: 'dynamic' },
  ),
  'lograft.balancer.moves.max': int(
    4,
    'How many partitions the balancer copies at the same time, in the whole cluster. Raise it in a large cluster.',
    { min: 1, max: 1000, scope: 'dynamic' },
  ),
  'lograft.balancer.bytes.per.second': long(
    52_428_800,
    "What each broker may send and receive per second for the balancer's moves, for drains and for the growth of topics. A move finishes only if this exceeds what producers write to the partition.",
    { min: 1000, scope: 'dynamic' },
  ),
  'lograft.reassignments.max': int(
    16,
    'How many of the partitions that a broker leads may be reassigned at the same time. Lower it when reassignments slow clients down.',
    { min: 1 },
  ),
  'controlled.shutdown.timeout.ms': int(
    8000,
    'How long a stopping broker waits until its partitions have other leaders and its requests are complete, in ms. ' +
      'The process ends at the latest after 1.25 times as long, or after 10 s if that is longer.',
    { min: 0 },
  ),
  'lograft.loop.stall.warn.ms': int(
    200,
    'The length of a pause of the event loop, in ms, that is reported as a warning: no request is served meanwhile, and heartbeats are late. ' +
      'Raise it on a machine that other programs keep busy; 0 turns it off.',
    { min: 0, scope: 'dynamic' },
  ),
} as const satisfies { readonly [name: string]: Row<unknown> }

export type SettingName = keyof typeof table
/** Widens a literal default to the type of its values. */
export type SettingValue<N extends SettingName> = (typeof table)[N]['default'] extends boolean
  ? boolean
  : (typeof table)[N]['default'] extends number
    ? number
    : string

/** Topic setting -> the broker setting that is its default: 'segment.bytes' -> 'log.segment.bytes'. */
export const topicSettingDefaults: ReadonlyMap<string, SettingName> = new Map(
  (Object.entries(table) as [SettingName, Row<unknown>][]).flatMap(([name, row]) =>
    row.topic === undefined ? [] : [[row.topic, name] as const],
  ),
)
