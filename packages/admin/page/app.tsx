import type { JSX } from 'preact';
import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import type { PipelineResponse } from '@strandline/admin';
import { HelpDialog } from './components/help-dialog.tsx';
import { Notices } from './components/notices.tsx';
import { PageTitle } from './components/page-title.tsx';
import { ProblemBox } from './components/problem.tsx';
import { ConfirmationDialog } from './components/confirmation-dialog.tsx';
import { UntrustedText } from './components/text.tsx';
import { TokenForm } from './components/token-form.tsx';
import { Header } from './header.tsx';
import { listenForShortcuts } from './keyboard/shortcuts.ts';
import type { Route } from './routing/route.ts';
import { snapshots, connectionError, shownPipeline } from './state/live.ts';
import { currentRoute, replaceRoute } from './routing/current-route.ts';
import { tokenRequired } from './browser/settings.ts';
import { AuditView } from './views/audit.tsx';
import { HealthView } from './views/health.tsx';
import { KeyView } from './views/key.tsx';
import { KeysView } from './views/keys.tsx';
import { DeadLettersView } from './views/dead-letters.tsx';
import { OverviewView } from './views/overview.tsx';
import { PipelinesView } from './views/pipelines.tsx';
import { ReplaysView } from './views/replays.tsx';

export function App(): JSX.Element {
  const [helping, help] = useState(false);
  useEffect(
    () =>
      listenForShortcuts(() => {
        help(true);
      }),
    [],
  );
  const all = snapshots.value;
  const route = routeIn(all);
  // A layout effect runs at once. A frame later the user may have navigated, and this would restore the old route.
  useLayoutEffect(() => {
    if (route !== currentRoute.value) replaceRoute(route);
    shownPipeline.value = route.view === 'pipelines' ? null : route.pipeline;
  }, [route]);
  if (tokenRequired.value) return <TokenForm />;
  const pipeline =
    route.view === 'pipelines' ? null : (all?.find(({ name }) => name === route.pipeline) ?? null);
  return (
    <>
      <Header
        pipeline={pipeline}
        onHelp={() => {
          help(true);
        }}
      />
      <main id="main" tabIndex={-1}>
        {all === null ? <Waiting /> : <View route={route} pipeline={pipeline} />}
      </main>
      <Notices />
      <ConfirmationDialog />
      {helping && (
        <HelpDialog
          onClose={() => {
            help(false);
          }}
        />
      )}
    </>
  );
}

function View({
  route,
  pipeline,
}: {
  readonly route: Route;
  readonly pipeline: PipelineResponse | null;
}): JSX.Element {
  if (route.view === 'pipelines') return <PipelinesView />;
  if (pipeline === null) {
    return (
      <>
        <PageTitle title="No such pipeline" />
        <p>
          This process has no pipeline named <UntrustedText text={route.pipeline} />.{' '}
          <a href="#/">List its pipelines.</a>
        </p>
      </>
    );
  }
  switch (route.view) {
    case 'overview':
      return <OverviewView key={pipeline.name} pipeline={pipeline} />;
    case 'keys':
      return <KeysView pipeline={pipeline} route={route} />;
    case 'key':
      return <KeyView key={`${pipeline.name} ${route.key}`} pipeline={pipeline} name={route.key} />;
    case 'letters':
      return <DeadLettersView pipeline={pipeline} route={route} />;
    case 'replays':
      return <ReplaysView key={pipeline.name} pipeline={pipeline} />;
    case 'health':
      return <HealthView key={pipeline.name} pipeline={pipeline} />;
    case 'audit':
      return <AuditView pipeline={pipeline} />;
  }
}

/** Redirects the list of pipelines to the overview if there is only one pipeline. */
function routeIn(all: readonly PipelineResponse[] | null): Route {
  const [only, ...others] = all ?? [];
  if (currentRoute.value.view !== 'pipelines' || only === undefined || others.length > 0)
    return currentRoute.value;
  return { view: 'overview', pipeline: only.name };
}

function Waiting(): JSX.Element {
  return (
    <>
      <PageTitle title="Strandline" />
      {connectionError.value === null ? (
        <p class="dim">Loading …</p>
      ) : (
        <ProblemBox problem={connectionError.value} />
      )}
    </>
  );
}
