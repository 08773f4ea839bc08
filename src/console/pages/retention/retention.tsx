/** The retention policy of a topic, what it deletes, and what a different one would delete. */
import { isLimit, isRetentionLimit } from '../../../base/cleanup-policy.ts'
import { linkWith, navigate, parameter } from '../../address.ts'
import { call, type ResponseFrom, useRoute } from '../../api/call.ts'
import { defaultPollMs, reloadQueries } from '../../api/use-query.ts'
import { plural } from '../../text/format.ts'
import { DialogButton, FormDialog } from '../../ui/dialog.tsx'
import { Fresh } from '../../ui/fresh.tsx'
import { Card } from '../../ui/page.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { Text } from '../../ui/text.tsx'
import { showToast } from '../../ui/toast.tsx'
import type { SeenTopic } from '../topics/seen-topic.ts'
import { Consequences } from './consequences.tsx'
import { type PolicyConfig, policyConfigs, policyLabels, policyValueText } from './policy.ts'
import { type Policy, PolicyForm } from './policy-form.tsx'
import { SnapshotNames } from './snapshot-names.tsx'
import { Timelines } from './timeline.tsx'

type Configs = ResponseFrom<'GET /api/topics/:topic/configs'>
type Change = readonly [name: PolicyConfig, value: string]

/** During an upgrade, a broker that lacks this config may describe the topic. */
const absentConfigs = { 'lograft.snapshot.undo.ms': '0' }

function policyOf(configs: Configs): Policy {
  const values = new Map(configs.map(({ name, value }) => [name, value ?? '']))
  const all = { ...absentConfigs, ...Object.fromEntries(values) } as Policy
  return Object.fromEntries(policyConfigs.map((name) => [name, all[name]])) as Policy
}

const timelineRequest = (topic: string, changes: readonly Change[]) => ({
  params: { topic },
  query: { set: changes.map((change) => change.join('=')) },
})

export function RetentionTab(seen: SeenTopic) {
  const configs = useRoute('GET /api/topics/:topic/configs', { params: { topic: seen.topic } })
  return <Loaded query={configs}>{(all) => <Retention {...seen} configs={all} />}</Loaded>
}

function Retention({ configs, ...seen }: SeenTopic & { configs: Configs }) {
  const current = policyOf(configs)
  const ownLimits = configs
    .filter(
      ({ name, value, isDefault }) => isRetentionLimit(name) && !isDefault && isLimit(value ?? undefined),
    )
    .map(({ name }) => name)
  const addressed = policyConfigs
    .map((name): Change => [name, parameter(name)])
    .filter(([, value]) => value !== '')
  // The address of a preview stays in the history after its policy has been applied.
  const changes = addressed.some(([name, value]) => value !== current[name]) ? addressed : []
  const timeline = useRoute('GET /api/topics/:topic/timeline', timelineRequest(seen.topic, changes), {
    pollMs: defaultPollMs,
    keepsValue: true,
  })
  const previewed = changes.length > 0 && !timeline.isLoading ? timeline.value : null
  return (
    <>
      <Card title="Policy">
        <div class="card-body">
          <PolicyForm
            ownLimits={ownLimits}
            current={current}
            proposed={{ ...current, ...Object.fromEntries(changes) }}
          >
            {previewed !== null && (
              <>
                <Consequences timeline={previewed} compacts={compacts(changes)} />
                <div class="actions">
                  {previewed.refusal === null && (
                    <DialogButton
                      label="Apply policy"
                      route="PATCH /api/topics/:topic/configs"
                      class="primary"
                    >
                      {(close) => <ApplyPolicy {...seen} changes={changes} onClose={close} />}
                    </DialogButton>
                  )}
                  <button type="button" onClick={endPreview}>
                    Discard
                  </button>
                  <span class="muted">Nothing has changed yet.</span>
                </div>
              </>
            )}
          </PolicyForm>
        </div>
      </Card>
      <Loaded query={timeline}>
        {({ partitions, unavailablePartitions, warnings }) => (
          <>
            <Warnings warnings={warnings} />
            {unavailablePartitions.length > 0 && (
              <Notice tone="warning">
                No leader has responded for {plural(unavailablePartitions.length, 'partition')}:{' '}
                <Text value={unavailablePartitions.join(', ')} />.
              </Notice>
            )}
            {current['cleanup.policy'].includes('delete') &&
              partitions.some(({ outlook }) => outlook?.isPrompt === false) && (
                <Notice tone="info">
                  Records can stay a week longer than their retention. To delete them on time, set the config{' '}
                  <code>lograft.retention.prompt</code> to <code>true</code>.
                </Notice>
              )}
            <Timelines partitions={partitions} isPreview={changes.length > 0} />
            <SnapshotNames {...seen} partitions={partitions} />
          </>
        )}
      </Loaded>
    </>
  )
}

const endPreview = (): void =>
  navigate(linkWith(Object.fromEntries(policyConfigs.map((name) => [name, null]))))

const compacts = (changes: readonly Change[]): boolean =>
  changes.some(([name, value]) => name === 'cleanup.policy' && value.includes('compact'))

function ApplyPolicy({
  topic,
  topicId,
  changes,
  onClose,
}: SeenTopic & { changes: readonly Change[]; onClose: () => void }) {
  const load = async () => {
    const [configs, timeline] = await Promise.all([
      call('GET /api/topics/:topic/configs', { params: { topic } }),
      call('GET /api/topics/:topic/timeline', timelineRequest(topic, changes)),
    ])
    return { current: policyOf(configs), timeline }
  }
  const apply = async (): Promise<void> => {
    const body = Object.fromEntries(changes)
    await call('PATCH /api/topics/:topic/configs', { params: { topic }, query: { topicId }, body })
    showToast('Applied the policy. The next retention check enforces it.')
    endPreview()
    reloadQueries()
  }
  const title = 'Apply this policy?'
  return (
    <Fresh title={title} load={load} decisive={({ current }) => current} onClose={onClose}>
      {({ current, timeline }) => (
        <FormDialog
          title={title}
          submit="Apply"
          isDestructive
          canSubmit={timeline.refusal === null}
          onSubmit={apply}
          onClose={onClose}
        >
          <ChangeList current={current} changes={changes} />
          <Consequences timeline={timeline} compacts={compacts(changes)} />
          <Warnings warnings={timeline.warnings} />
          <p>Deleted records cannot be restored.</p>
        </FormDialog>
      )}
    </Fresh>
  )
}

function ChangeList({ current, changes }: { current: Policy; changes: readonly Change[] }) {
  const changed = new Map(changes)
  const startsDeleting =
    changed.get('cleanup.policy')?.includes('delete') === true &&
    !current['cleanup.policy'].includes('delete')
  return (
    <div>
      {policyConfigs.map((name) => {
        // A limit that has had no effect is new to the topic, even if its value stays.
        const takesEffect = startsDeleting && isRetentionLimit(name)
        if (!takesEffect && !changed.has(name)) return null
        const from = takesEffect ? '-1' : current[name]
        return <ChangeLine key={name} name={name} from={from} to={changed.get(name) ?? current[name]} />
      })}
    </div>
  )
}

function ChangeLine({ name, from, to }: { name: PolicyConfig; from: string; to: string }) {
  const [before, after] = [policyValueText(name, from), policyValueText(name, to)]
  return (
    <p>
      {policyLabels[name]}: {before === after ? 'stays at' : `changes from ${before} to`}{' '}
      <b>
        <Text value={after} />
      </b>
      .
    </p>
  )
}

function Warnings({ warnings = [] }: { warnings: readonly string[] | undefined }) {
  return (
    <>
      {warnings.map((warning) => (
        <Notice key={warning} tone="warning">
          <Text value={`${warning}.`} />
        </Notice>
      ))}
    </>
  )
}
