import type { JSX } from 'preact';
import type {
  FindingResponse,
  OffsetResponse,
  PipelineResponse,
  PipelineDetailsResponse,
} from '@strandline/admin';
import { releaseKey } from '../actions/keys.ts';
import { abandonReplay, startRebuild } from '../actions/rebuilds.ts';
import { get, pipelinePath } from '../api/client.ts';
import { Badge, StateBadge } from '../components/badge.tsx';
import { Button, ChangeButton } from '../components/button.tsx';
import { ConcernList } from '../components/concern-list.tsx';
import { PageTitle } from '../components/page-title.tsx';
import { EmptyState, Facts, Loading, Panel } from '../components/panel.tsx';
import { ProblemBox } from '../components/problem.tsx';
import { UntrustedText, KeyText } from '../components/text.tsx';
import { href } from '../routing/route.ts';
import { now } from '../state/live.ts';
import { usePolled } from '../state/polled.ts';
import { withButtons } from '../text/buttons.ts';
import { amount, bytes, count } from '../text/numbers.ts';
import { ago, clock } from '../text/times.ts';
import { visible } from '../text/visible.ts';

/** Milliseconds between runs of the doctor, which sends dozens of queries to the servers. */
const DOCTOR_INTERVAL = 60_000;

/** The state of the source, log, offset and processes, with their problems and remedies. */
export function HealthView({ pipeline }: { readonly pipeline: PipelineResponse }): JSX.Element {
  const { name, health } = pipeline;
  const details = usePolled(
    `details ${name}`,
    (signal) => get<PipelineDetailsResponse>(pipelinePath(name), {}, signal),
    3_000,
  );
  const offset = usePolled(
    `offset ${name}`,
    (signal) => get<{ offset: OffsetResponse | null }>(pipelinePath(name, '/offset'), {}, signal),
    5_000,
  );
  return (
    <>
      <PageTitle title="Health and owners" />
      <Panel title="Health">
        <p>
          This process is{' '}
          <Badge tone={health.ready ? 'good' : 'bad'}>{health.ready ? 'ready' : 'not ready'}</Badge>{' '}
          {pipeline.owned !== false && (
            <Badge tone={health.advancing ? 'good' : 'bad'}>
              {health.advancing ? 'advancing' : 'not advancing'}
            </Badge>
          )}{' '}
          {health.delivering === false && <Badge tone="bad">not delivering</Badge>}
        </p>
        <ConcernList pipeline={pipeline} codes />
      </Panel>
      <Doctor pipeline={name} />
      <Panel title="Offset and log">
        <ProblemBox problem={offset.problem} />
        <Loading {...offset} />
        {offset.data !== null && <OffsetFacts offset={offset.data.offset} />}
      </Panel>
      <Panel title="Processes">
        <ProblemBox problem={details.problem} />
        <Loading {...details} />
        {details.data !== null && <Instances data={details.data} />}
      </Panel>
      {details.data !== null && <Controls data={details.data} />}
    </>
  );
}

function Doctor({ pipeline }: { readonly pipeline: string }): JSX.Element {
  const { data, problem, refresh } = usePolled(
    `doctor ${pipeline}`,
    (signal) => get<{ findings: readonly FindingResponse[] }>(pipelinePath(pipeline, '/doctor'), {}, signal),
    DOCTOR_INTERVAL,
  );
  const findings = data?.findings ?? [];
  const of = (result: FindingResponse['result']): readonly FindingResponse[] =>
    findings.filter((finding) => finding.result === result);
  const passed = of('pass');
  const wrong = [...of('fail'), ...of('warn')];
  return (
    <Panel title="Doctor checks" tools={<Button onPress={refresh}>Check again</Button>}>
      <ProblemBox problem={problem} />
      {data === null && problem === null && <EmptyState>Running checks …</EmptyState>}
      {data !== null && wrong.length === 0 && <p>{count(passed.length)} checks found no problems.</p>}
      <ul class="findings">
        {wrong.map((finding) => (
          <Finding key={finding.check} finding={finding} />
        ))}
      </ul>
      {passed.length > 0 && (
        <details>
          <summary>{count(passed.length)} checks passed</summary>
          <ul class="findings">
            {passed.map((finding) => (
              <Finding key={finding.check} finding={finding} />
            ))}
          </ul>
        </details>
      )}
    </Panel>
  );
}

function Finding({
  finding: { check, result, found, why, remedy, commands },
}: {
  readonly finding: FindingResponse;
}): JSX.Element {
  return (
    <li>
      <p>
        <StateBadge state={result} /> <code>{check}</code> <UntrustedText text={found} />
      </p>
      {result !== 'pass' && (
        <p class="dim">
          <UntrustedText text={why} />
        </p>
      )}
      {remedy !== null && result !== 'pass' && (
        <pre class="remedy" tabIndex={0} aria-label={`Remedy for ${check}`}>
          <UntrustedText text={withButtons(remedy, commands)} />
        </pre>
      )}
    </li>
  );
}

function OffsetFacts({ offset }: { readonly offset: OffsetResponse | null }): JSX.Element {
  if (offset === null) return <EmptyState>No offset has been saved yet.</EmptyState>;
  const { log } = offset;
  return (
    <Facts
      facts={[
        ['Saved', `${ago(offset.savedAt, now.value)}, revision ${count(offset.revision)}`],
        ['Epoch', count(offset.epoch)],
        ['Watermark', <code>{offset.watermark}</code>],
        ['Settled above watermark', amount(offset.completed, 'range')],
        ['End of log', log === null ? 'unavailable' : <code>{log.head}</code>],
        ['Start of log', log === null ? '–' : <code>{log.earliest ?? '–'}</code>],
        ['Behind', bytes(log?.bytesBehind)],
        [
          'Offset still in log',
          log === null || log.reachable === null
            ? '–'
            : log.reachable
              ? 'yes'
              : 'no: the server has removed part of the log',
        ],
      ]}
    />
  );
}

function Instances({ data: { instances } }: { readonly data: PipelineDetailsResponse }): JSX.Element {
  if (instances.length === 0) return <EmptyState>No process has reported its status.</EmptyState>;
  return (
    <div class="table-box">
      <table>
        <caption class="unseen">Processes of this pipeline</caption>
        <thead>
          <tr>
            <th>Process</th>
            <th>State</th>
            <th class="number">Epoch</th>
            <th>Started</th>
            <th>Last report</th>
          </tr>
        </thead>
        <tbody>
          {instances.map(({ id, host, pid, state, epoch, startedAt, reportedAt }) => (
            <tr key={id}>
              <td>
                <UntrustedText text={host} />, {pid}
              </td>
              <td>
                <StateBadge state={state} />
              </td>
              <td class="number" data-label="Epoch">
                {epoch === null ? '–' : count(epoch)}
              </td>
              <td data-label="Since" title={clock(startedAt)}>
                {ago(startedAt, now.value)}
              </td>
              <td data-label="Reported" title={clock(reportedAt)}>
                {ago(reportedAt, now.value)}
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Controls({ data: { name, controls } }: { readonly data: PipelineDetailsResponse }): JSX.Element {
  const { paused, held, replayHolds, halfRebuilt } = controls;
  const others = new Set([...replayHolds, ...halfRebuilt].map(({ entry }) => entry));
  const byOperators = held.filter(({ key }) => !others.has(key));
  return (
    <Panel title="Pause and holds">
      {paused === null && held.length === 0 && <EmptyState>Nothing is paused or held.</EmptyState>}
      {paused !== null && (
        <p>
          <UntrustedText
            text={`The pipeline was paused by ${paused.by}, ${ago(paused.at, now.value)}${paused.note === '' ? '' : `: ${paused.note}`}`}
          />
        </p>
      )}
      <ul class="held">
        {replayHolds.map(({ replay, key, entry, at }) => (
          <li key={entry}>
            {key === null ? 'All keys' : <KeyText text={key} />}{' '}
            <UntrustedText text={`held by the replay ${replay}, ${ago(at, now.value)}`} />{' '}
            <ChangeButton
              label={`Abandon the replay ${replay}`}
              onPress={() =>
                abandonReplay(
                  name,
                  replay,
                  replayHolds.filter((one) => one.replay === replay),
                )
              }
            >
              Abandon the replay
            </ChangeButton>
          </li>
        ))}
        {halfRebuilt.map(({ key, handler, entry, at }) => (
          <li key={entry}>
            {key === null ? 'All keys' : <KeyText text={key} />}{' '}
            <UntrustedText
              text={`may be half rebuilt${handler === null ? '' : ` for the handler ${handler}`}: a rebuild ended unfinished ${ago(at, now.value)}`}
            />{' '}
            <ChangeButton
              label={`Rebuild ${key === null ? 'all keys' : visible(key, 60)}`}
              onPress={() =>
                startRebuild(name, { ...(key !== null && { key }), ...(handler !== null && { handler }) })
              }
            >
              Rebuild
            </ChangeButton>
          </li>
        ))}
        {byOperators.map(({ key, by, at, note }) => (
          <li key={key}>
            <a href={href({ view: 'key', pipeline: name, key })}>
              <KeyText text={key} />
            </a>{' '}
            <UntrustedText text={`held by ${by}, ${ago(at, now.value)}${note === '' ? '' : `: ${note}`}`} />{' '}
            <ChangeButton
              label={`Release ${visible(key, 60)}`}
              onPress={() => releaseKey({ pipeline: name, key })}
            >
              Release
            </ChangeButton>
          </li>
        ))}
      </ul>
    </Panel>
  );
}
