/** Declares `lograft cluster`. */

import { type Command, Option } from 'commander'
import * as values from '../option-values.ts'
import { addClientFlags, yesOption } from './client-flags.ts'
import { changesWith } from './effect.ts'
import { collectTopics } from './migrate.ts'

export function addCluster(root: Command): void {
  const cluster = root.command('cluster').description('Show the cluster, move partitions and leaders.')
  const brokerId = values.integer('A broker id', 0, values.int32Max)
  const partition = values.integer('A partition', 0, values.int32Max)
  addClientFlags(cluster.command('status'), 'reads')
    .description('Show brokers, controllers, and partitions that need attention.')
    .option('--check', 'exit with 1 unless the cluster is healthy')
    .addHelpText(
      'after',
      `
A cluster is healthy when it has a controller, no broker is down, and every partition has a leader
and all replicas in sync, at least min.insync.replicas. No partition may have two replicas on one
host, and no host two controllers. A replica that a reassignment is still copying does not count,
nor does min.insync.replicas of a topic whose configs you may not describe. A new or replaced
controller must have its vote. No broker may be slow or degraded because of its CPU, disk or link.
No topic may be growing to three replicas; one that cannot grow is only named.

--check also asks each leader, and counts a partition as without a leader unless that one confirms.
It fails too if a report that it needs does not arrive in time.`,
    )
    .action(async (options) => (await import('../commands/cluster-status.ts')).runClusterStatus(options))
  addClusterBrokers(cluster)
  addClientFlags(cluster.command('reassign'), ({ list }) => list !== true)
    .description('Move partitions to other brokers.')
    .option('--topic <NAME>', 'move partitions of this topic', values.once(String))
    .option('-p, --partition <N>', 'move only this partition', values.once(partition))
    .option('-r, --replicas <ID,...>', 'the new replicas, the preferred leader first', values.parseBrokerIds)
    .option(
      '--file <FILE>',
      "read reassignments in the JSON format of Kafka's kafka-reassign-partitions",
      values.once(String),
    )
    .option('--list', 'show reassignments in progress')
    .option('--cancel', 'cancel reassignments: those of --topic or --file, or all')
    .option('--wait', 'wait until the reassignments are complete')
    .addHelpText(
      'after',
      `
With --topic and without --partition, all partitions of the topic get the same replicas, and each
of these becomes the preferred leader in turn. Clients can use a partition while it moves: it is
copied to the new brokers before it is removed from the old ones. Interrupting --wait does not
stop a reassignment.`,
    )
    .action(async (options) => (await import('../commands/cluster-reassign.ts')).runClusterReassign(options))
  addClientFlags(cluster.command('transfer-leadership'), 'changes')
    .description('Make another replica the leader of a partition, or of all partitions of a broker.')
    .argument('[TOPIC]')
    .argument('[PARTITION]', '', partition)
    .option('--to <ID>', 'the new leader', brokerId)
    .option(
      '--from <ID>',
      'transfer all partitions that this broker leads, to --to or to the brokers that lead fewest',
      brokerId,
    )
    .addHelpText(
      'after',
      `
The new leader must be an in-sync replica. It also becomes the preferred leader, because the
cluster would otherwise soon transfer the leadership back. Without --to, a slow or degraded broker
gets only what no other can take, and one that is stopping or out of disk space gets nothing.`,
    )
    .action(async (topic, index, options) =>
      (await import('../commands/cluster-transfer-leadership.ts')).runClusterTransferLeadership(
        topic,
        index,
        options,
      ),
    )
  addClusterRebalance(cluster)
  addClusterBalancer(cluster)
  const concurrentMoves = values.integer('The number of moves', 1, 10_000)
  addClientFlags(cluster.command('decommission'), 'changes')
    .description('Move all replicas off a broker and remove it from the cluster.')
    .argument('<ID>', '', brokerId)
    .option(
      '--concurrent-moves <N>',
      'the number of partitions that move at the same time (default: 20)',
      concurrentMoves,
    )
    .addOption(yesOption())
    .addHelpText(
      'after',
      `
Each replica moves where a drain would put it: to a broker with disk space and few replicas, on a
host and if possible in a rack without another replica of the partition. If too few hosts are left
or have space, the command fails before anything moves. The broker may be up or down. After an
interruption, the same command continues the work. A lograft cluster never accepts its id again.

A partition without a leader stays, and the command fails when the others have moved: restore it, or
delete its topic. Until the command completes, new topics and other commands may still place
replicas on the broker, unless it is draining. Two decommissions at once may copy a partition to the
other broker first, and one fails if a partition keeps returning.`,
    )
    .action(async (nodeId, options) =>
      (await import('../commands/cluster-decommission.ts')).runClusterDecommission(nodeId, options),
    )
  addClientFlags(cluster.command('upgrade'), 'changes')
    .description('Finalize the newest feature level after all brokers have been upgraded.')
    .option('--dry-run', 'only check that all brokers support it')
    .addOption(yesOption())
    .addHelpText(
      'after',
      `
All brokers must be running, except those that have been offline for 20 election timeouts.
Until the level is finalized, the cluster can be rolled back to its previous release.
Afterwards, older releases refuse the data directories; this cannot be undone.`,
    )
    .action(async (options) => (await import('../commands/cluster-upgrade.ts')).runClusterUpgrade(options))
  addClusterPromote(cluster)
  addClusterRecover(cluster)
  addClusterFork(cluster)
}

function addClusterPromote(cluster: Command): void {
  addClientFlags(cluster.command('promote'), 'changes')
    .description('End the migrations into this cluster, and let clients write to its copied topics.')
    .option('--topic <TOPIC>', 'promote only these topics; * is any text; may be repeated', collectTopics)
    .option('--undo', 'let migrations change the topics again')
    .addOption(yesOption())
    .addHelpText(
      'after',
      `
The source is not needed. Afterwards the brokers refuse every lograft migrate for these topics, also
one that is still running or is started again.`,
    )
    .action(async (options) => (await import('../commands/cluster-promote.ts')).runClusterPromote(options))
}

/** The commands that describe single brokers. */
function addClusterBrokers(cluster: Command): void {
  const load = () => import('../commands/cluster-brokers.ts')
  addClientFlags(cluster.command('config'), 'reads')
    .description('Show the configs of a broker, by default all, and where each value comes from.')
    .argument('<ID>', '', values.integer('A broker id', 0, values.int32Max))
    .argument('[NAME...]')
    .option('--changed', 'leave out the configs that have their default')
    .action(async (nodeId, names, options) => (await load()).runClusterConfig(nodeId, names, options))
  addClientFlags(cluster.command('alter'), 'changes')
    .description('Change the dynamic configs of all brokers, or of one.')
    .option('--broker <ID>', 'change only this broker', values.integer('A broker id', 0, values.int32Max))
    .option('--config <NAME=VALUE>', 'set a config; may be repeated', values.collectConfig)
    .option('--delete-config <NAME>', "return to each broker's own value; may be repeated", values.collect)
    .action(async (options) => (await import('../commands/cluster-alter.ts')).runClusterAlter(options))
  addClientFlags(cluster.command('disks'), 'reads')
    .description('Show the used and free disk space of the running brokers.')
    .action(async (options) => (await load()).runClusterDisks(options))
}

/** The commands that leave the moves to the controller. */
function addClusterBalancer(cluster: Command): void {
  addClientFlags(cluster.command('balancer'), changesWith('enable', 'disable'))
    .description('Show what the balancer is doing and why, or turn it on or off.')
    .option('--enable', 'set lograft.balancer.enable to true for all brokers')
    .option('--disable', 'set it to false; moves in progress and drains continue')
    .action(async (options) => (await import('../commands/cluster-balancer.ts')).runClusterBalancer(options))
  addClientFlags(cluster.command('drain'), 'changes')
    .description('Move all replicas off a broker, and keep new ones away.')
    .argument('<ID>', '', values.integer('A broker id', 0, values.int32Max))
    .option('--no-wait', 'return as soon as the drain has begun')
    .option('--cancel', 'end the drain, so that the broker may have replicas again')
    .addHelpText(
      'after',
      `
The controller moves the replicas, whether the balancer is on or off, so the drain continues after
Ctrl-C and after restarts. The broker may be up or down. It stays in the cluster, and stays a
controller if it is one; cluster decommission removes it. If too few hosts would be left, the
command fails before anything moves.

After --cancel, moves in progress finish. Replicas return with the balancer or cluster rebalance.`,
    )
    .action(async (nodeId, options) =>
      (await import('../commands/cluster-drain.ts')).runClusterDrain(nodeId, options),
    )
}

/** The commands that put added brokers to use. */
function addClusterRebalance(cluster: Command): void {
  addClientFlags(cluster.command('rebalance'), 'changes')
    .description('Spread replicas and leaders evenly over the brokers.')
    .option('--dry-run', 'only show the plan')
    .option(
      '--throttle <BYTES>',
      'what each broker may send and receive per second for the moves, such as 50MB (default: no limit)',
      values.byteCount('The throttle', 1000),
    )
    .option(
      '-r, --replication-factor <N>',
      'raise topics with fewer replicas to this number',
      values.integer('The replication factor', 1, 32767),
    )
    .option(
      '--topic <NAME>',
      'move only this topic; may be repeated (default: all, also internal ones)',
      values.collect,
    )
    .option('--exclude <ID,...>', 'move all replicas off these brokers', (text, previous: number[] = []) => [
      ...previous,
      ...values.parseBrokerIds(text),
    ])
    .option(
      '--concurrent-moves <N>',
      'the number of partitions that are copied at the same time',
      values.integer('The number of moves', 1, 500),
      10,
    )
    .option(
      '--stall-timeout <SECONDS>',
      'give up after this time without progress',
      values.amount('The timeout', 'seconds', 1),
      600,
    )
    .addHelpText(
      'after',
      `
Clients can use a partition while it moves. Ctrl-C cancels the moves in progress and removes the
throttle; completed moves stay, and the same command continues. It also removes the throttle of a
rebalance that was killed. It first waits for topics that are growing to three replicas.

In order of priority, the plan puts the replicas of each partition on different hosts and in as many
racks as possible (if every broker has broker.rack), spreads each topic evenly, and spreads all
replicas evenly. Without hosts and racks, brokers then differ by at most one replica, per topic and
in total. Leaders are spread as evenly as the replicas allow. Draining brokers are excluded, and a
nearly full disk receives only replicas that have to move. The plan is refused if these fit nowhere,
or if a broker with replicas is down and not excluded.

If a broker fails during the run, the moves that need it wait and the others continue. SIGTERM, an
error, or a reassignment or decommission that starts meanwhile stops the command as Ctrl-C does.

--throttle uses Kafka's *.replication.throttled.* settings, and is refused while an operator has set
these. It does not apply to in-sync replicas, to the voters of a partition without a majority in
sync, or to the image with which a partition of __consumer_offsets or __transaction_state begins.

With --json, each line has a type: one plan, a progress for each change, and one result.`,
    )
    .action(async (options) =>
      (await import('../commands/cluster-rebalance.ts')).runClusterRebalance(options),
    )
  addClientFlags(cluster.command('add-controllers'), 'changes')
    .description('Make running brokers controllers too, such as two more for a single broker.')
    // The argument is not named <ID,...>, because commander treats a name that ends in '...' as variadic.
    .argument('<IDS>', '', values.parseBrokerIds)
    .addHelpText(
      'after',
      `
IDS is a list such as 2,3. The number of controllers must be odd afterwards. No broker needs a
restart.

Each one votes once it has caught up, and cluster status shows the roles. The list is stored in
lograft.controllers, so a controller with a replaced disk gets its place back.`,
    )
    .action(async (ids, options) =>
      (await import('../commands/cluster-add-controllers.ts')).runClusterAddControllers(ids, options),
    )
}

/** The commands that change the data directories of stopped brokers. */
function addClusterRecover(cluster: Command): void {
  const exported = new Option(
    '--export <FILE>',
    'only describe these directories, for survivors on other machines',
  )
  cluster
    .command('recover <DATA_DIR...>')
    .description('Rebuild a cluster from its survivors, after a majority of replicas is lost.')
    .addOption(exported.conflicts(['with', 'skipOffsets', 'dryRun', 'yes', 'json']))
    .option('--with <FILE>', 'the export of a survivor; may be repeated', values.collect)
    .option(
      '--skip-offsets <N>',
      'the gap to leave; required if records may be lost',
      values.integer('A number of offsets', 0, 1_000_000_000),
    )
    .option('--dry-run', 'only show what may be lost')
    .option('--yes', 'do not ask for confirmation')
    .option('--json', 'print the plan as JSON')
    .addHelpText(
      'after',
      `
Stop all survivors first. Every broker that is not named counts as lost: its data directory is fenced,
and it can rejoin only with an empty one. If the survivors are on several machines, run the command
with --export on each, and then on each with the files of all.`,
    )
    .action(async (paths, options) =>
      (await import('../commands/cluster-recover.ts')).runClusterRecover(paths, options),
    )
}

function addClusterFork(cluster: Command): void {
  const exported = new Option(
    '--export <FILE>',
    'only describe these directories, for copies on other machines',
  )
  cluster
    .command('fork <DATA_DIR...>')
    .description('Make stopped copies of data directories a cluster of their own.')
    .option(
      '--voters <ID@HOST:PORT,...>',
      'its controllers at their new addresses, unless it is one host',
      values.once(values.parseVoters),
    )
    .option(
      '--cluster-id <UUID>',
      'its id, never used before (default: a random one)',
      values.once(values.parseUuid),
    )
    .addOption(exported.conflicts(['voters', 'clusterId', 'with', 'dryRun', 'yes', 'json']))
    .option('--with <FILE>', 'the export of a copy; may be repeated', values.collect)
    .option('--dry-run', 'only show the plan')
    .option('--yes', 'do not ask for confirmation')
    .option('--json', 'print the plan as JSON')
    .addHelpText(
      'after',
      `
The copies get a new cluster id and forget the addresses of the original, so both can run side by side.
If they are on several machines, run the command with --export on each, and then on each with the files
of all and the same --voters and --cluster-id. If it is interrupted, run it again.`,
    )
    .action(async (paths, options) =>
      (await import('../commands/cluster-fork.ts')).runClusterFork(paths, options),
    )
}
