import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { formatHostPort } from '../src/model/node-address.ts';
import type { DashboardState } from '../src/server/api/http/routes/dashboard-state.ts';
import { ActivityChart } from './activity-chart.tsx';
import { formatCount, formatMs, formatSpan } from './format.ts';
import { KeyPanel } from './key-panel.tsx';
import { LockPanel } from './lock-panel.tsx';
import { NodeTable } from './node-table.tsx';
import { Ring } from './ring.tsx';
import { hasCredentials } from './session.ts';
import { SignInForm } from './sign-in-form.tsx';
import { signOut } from './sign-out.ts';
import { TrafficPanel } from './traffic-panel.tsx';
import { type PolledCluster, useCluster } from './use-cluster.ts';
import { useDraft } from './use-draft.ts';
import type { FoundKey } from './use-outcome.ts';

/** The dashboard's layout: health summary, ring, charts, key browser, nodes, traffic and locks. */
export function Page() {
  const [cluster, restart] = useCluster();
  const [found, setFound] = useState<FoundKey>();
  const { state, activity, silentSinceMs, signedOut } = cluster;
  const isSilent = silentSinceMs !== undefined;
  const drafts = useDraft(state?.user, state?.access);
  useEffect(() => setFound(undefined), [state?.user]);
  if (signedOut !== undefined)
    return (
      <SignedOut isRejected={signedOut === 'rejected'} draft={drafts.text} onSignIn={restart} />
    );
  if (state === undefined) return <Connecting hasFailed={isSilent} />;
  return (
    <div class={isSilent ? 'page is-silent' : 'page'}>
      <Header>
        <span class="crumb">{state.clusterName}</span>
        <span class="seen">
          seen by {state.node}
          {state.user !== undefined && ` · signed in as ${state.user}`}
          {hasCredentials() && (
            <button
              type="button"
              class="plain"
              onClick={() => drafts.discardIfConfirmed() && signOut()}
            >
              Sign out
            </button>
          )}
        </span>
        <NodeFacts state={state} />
      </Header>
      <Status cluster={cluster} state={state} />
      {state.failures.map((line) => (
        <p key={line} class="notice bad">
          Failing: {line}
        </p>
      ))}
      {state.headline.advice && !isSilent && (
        <p class={`notice ${state.headline.tone}`}>{state.headline.advice}</p>
      )}
      {state.zones?.isTolerant === false && (
        <p class="notice warning">Zones: {state.zones.message}</p>
      )}
      {state.change && <RingChange {...state.change} />}
      {state.warnings.map((sentence) => (
        <p key={sentence} class="notice warning">
          {sentence}
        </p>
      ))}
      <main>
        <Ring state={state} found={found} />
        <ActivityChart
          title="Requests"
          unit="/s"
          points={activity}
          series={[
            ['reads', (point) => point.reads],
            ['writes', (point) => point.writes],
            ['failed', ({ failed }) => (failed === 0 ? null : failed)],
          ]}
          format={formatCount}
        />
        <ActivityChart
          title="p99 latency"
          points={activity}
          series={[
            ['reads', (point) => point.readMsP99],
            ['writes', (point) => point.writeMsP99],
          ]}
          format={formatMs}
        />
        <KeyPanel state={state} isSilent={isSilent} drafts={drafts} onFound={setFound} />
        <NodeTable state={state} />
        {/* The key drops a sample when the user's permissions change. */}
        <TrafficPanel key={state.access} />
        <LockPanel isSilent={isSilent} access={state.access} />
      </main>
    </div>
  );
}

function Header({ children }: { readonly children?: ComponentChildren }) {
  return (
    <header>
      <Logo />
      <strong>Quorate</strong>
      {children}
    </header>
  );
}

/** The repair mode and ZooKeeper session of the node that serves the page. */
function NodeFacts({ state }: { readonly state: DashboardState }) {
  const { mode, membership, membershipState } = state;
  const usesZookeeper = membership !== 'static';
  const isDisconnected = usesZookeeper && membershipState !== 'connected';
  return (
    <span class="node-facts">
      <span class="tag">repair mode {mode}</span>
      <span class={isDisconnected ? 'tag warning' : 'tag'}>
        ZooKeeper {usesZookeeper ? membershipState : 'not used'}
      </span>
    </span>
  );
}

/** The page before the node's first response. */
function Connecting({ hasFailed }: { readonly hasFailed: boolean }) {
  return (
    <div class="page">
      <Header />
      <div class={hasFailed ? 'status bad' : 'status healing'}>
        <i class="lamp" />
        <h1 aria-live="polite">
          <span>{hasFailed ? 'The node is not responding' : 'Connecting to the node…'}</span>{' '}
          {hasFailed && <span class="effect">· retrying</span>}
        </h1>
      </div>
    </div>
  );
}

interface SignedOutProps {
  readonly isRejected: boolean;
  readonly draft: string | undefined;
  readonly onSignIn: () => void;
}

/** The page of a user who must sign in. It shows none of the cluster's data. */
function SignedOut({ isRejected, draft, onSignIn }: SignedOutProps) {
  const tone = isRejected ? 'bad' : 'warning';
  useEffect(() => {
    document.title = 'Signed out · Quorate';
    showIcon(tone);
  }, [tone]);
  return (
    <div class="page">
      <Header />
      <div class={`status ${tone}`} role="alert">
        <i class="lamp" />
        <h1>
          <span>You are signed out</span>{' '}
          {isRejected && <span class="effect">· the node does not accept your credentials</span>}
        </h1>
      </div>
      <SignInForm onSubmit={onSignIn} />
      {draft !== undefined && (
        <section class="card">
          <h2>Your unsaved draft</h2>
          <pre>{draft}</pre>
        </section>
      )}
    </div>
  );
}

/**
 * The health summary. The node computes it; the page substitutes its own if the node is
 * unreachable.
 */
function Status({
  cluster,
  state,
}: {
  readonly cluster: PolledCluster;
  readonly state: DashboardState;
}) {
  const { silentSinceMs } = cluster;
  const isUnreachable = silentSinceMs !== undefined;
  const headline = isUnreachable
    ? {
        tone: 'bad',
        state: `${state.node} is not responding`,
        effect: `last updated ${formatSpan(Date.now() - silentSinceMs)} ago`,
      }
    : state.headline;
  useEffect(() => {
    document.title = `${headline.state} · Quorate`;
    showIcon(headline.tone);
  }, [headline.state, headline.tone]);
  const others = state.nodes.filter(
    ({ name, liveness }) => name !== state.node && liveness === 'up',
  );
  return (
    <div class={`status ${headline.tone}`}>
      <i class="lamp" />
      <h1>
        <span aria-live="polite">{headline.state}</span>{' '}
        <span class="effect">· {headline.effect}</span>
      </h1>
      {isUnreachable && (
        <nav>
          Switch to{' '}
          {others.map((node) => (
            <a key={node.name} href={`//${formatHostPort(node)}/`}>
              {node.name}
            </a>
          ))}
        </nav>
      )}
    </div>
  );
}

/** The progress of a ring change, and anything that blocks it. */
function RingChange({ sentence, obstacle, done }: NonNullable<DashboardState['change']>) {
  return (
    <div class={obstacle === undefined ? 'change' : 'change held-up'}>
      <span>{sentence}</span>
      <progress value={done} />
      {obstacle !== undefined && <span class="obstacle">{obstacle}</span>}
    </div>
  );
}

function Logo() {
  return (
    <svg class="logo" viewBox="0 0 20 20" aria-hidden="true">
      <circle cx="10" cy="10" r="7" pathLength="3" stroke-dasharray="0.86 0.14" />
    </svg>
  );
}

const iconColours = { good: '#30a46c', healing: '#3e8bf0', warning: '#e2a336', bad: '#e5484d' };

/** Colours the favicon by cluster health. */
function showIcon(tone: string): void {
  const colour = iconColours[tone as keyof typeof iconColours];
  const image = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 20 20"><circle cx="10" cy="10" r="7" fill="none" stroke="${colour}" stroke-width="4" pathLength="3" stroke-dasharray="0.86 0.14"/></svg>`;
  let link = document.querySelector<HTMLLinkElement>('link[rel=icon]');
  if (link === null) {
    link = document.createElement('link');
    link.rel = 'icon';
    document.head.append(link);
  }
  link.href = `data:image/svg+xml,${encodeURIComponent(image)}`;
}
