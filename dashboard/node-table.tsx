import { formatHostPort } from '../src/model/node-address.ts';
import type { DashboardState } from '../src/server/api/http/routes/dashboard-state.ts';
import { clockApartMsMax } from '../src/server/protocol/clock-monitor.ts';
import { formatBytes, formatCount, formatMs, formatSpan } from './format.ts';
import { nodeColour } from './node-colour.ts';

type NodeState = DashboardState['nodes'][number];

/** All nodes, each with a link to the same page as that node sees it. */
export function NodeTable({ state }: { readonly state: DashboardState }) {
  // An unreachable node may hold the only record of which writes other replicas missed.
  const seesAll = state.nodes.every(({ liveness }) => liveness === 'up');
  const hasZones = state.nodes.some(({ zone }) => zone !== undefined);
  return (
    <section class="card nodes">
      <h2>Nodes</h2>
      <table>
        <thead>
          <tr>
            <th>Name</th>
            <th>Address</th>
            {hasZones && <th class="number">Zone</th>}
            <th class="number">Version</th>
            <th class="number">Keys</th>
            <th class="number">Round trip</th>
            <th class="number">Clock</th>
            <th class="number">Disk</th>
            <th class="number">Uptime</th>
            <th class="number">Missed writes</th>
          </tr>
        </thead>
        <tbody>
          {state.nodes.map((node, index) => (
            <Row
              key={node.name}
              node={node}
              index={index}
              seesAll={seesAll}
              hasZones={hasZones}
              isSelf={node.name === state.node}
            />
          ))}
        </tbody>
      </table>
    </section>
  );
}

interface RowProps {
  readonly node: NodeState;
  readonly index: number;
  readonly isSelf: boolean;
  readonly seesAll: boolean;
  readonly hasZones: boolean;
}

function Row({ node, index, isSelf, seesAll, hasZones }: RowProps) {
  const address = formatHostPort(node);
  const { name, liveness, entries, roundTripMs, clockAheadMs, problem } = node;
  const missed = formatDebt(node);
  const isUp = liveness === 'up';
  return (
    <tr class={liveness}>
      <th scope="row">
        <i class="swatch" style={{ '--colour': nodeColour(index) }} />
        {isSelf ? name : <a href={`//${address}/`}>{name}</a>}{' '}
        {isSelf && <span class="tag">this node</span>} <Standing node={node} />
      </th>
      <td class="address">{address}</td>
      {hasZones && <Figure label="zone" value={node.zone ?? false} />}
      <Figure label="version" value={node.version ?? false} />
      <Figure label="keys" value={entries !== undefined && formatCount(entries)} />
      {isUp || isSelf ? (
        <>
          <Figure label="round trip" value={roundTripMs !== undefined && formatMs(roundTripMs)} />
          <Figure
            label="clock"
            value={clockAheadMs !== undefined && formatAhead(clockAheadMs)}
            isAlarming={Math.abs(clockAheadMs ?? 0) > clockApartMsMax}
          />
        </>
      ) : (
        <td colSpan={2} class="problem">
          {problem}
        </td>
      )}
      <Figure label="disk" value={formatDisk(node)} />
      <Figure label={node.downForMs === undefined ? 'uptime' : ''} value={formatUptime(node)} />
      <Figure
        label="missed"
        value={missed || (!seesAll && 'unknown')}
        isAlarming={missed !== false}
      />
    </tr>
  );
}

interface FigureProps {
  readonly label: string;
  readonly value: string | false;
  readonly isAlarming?: boolean;
}

/** A cell; on a phone it has its label with it, and is left out without a value. */
function Figure({ label, value, isAlarming = false }: FigureProps) {
  const look = value === false ? 'none' : isAlarming ? 'alarming' : '';
  return (
    <td class={`number ${look}`} data-label={label}>
      {value === false ? '–' : value}
    </td>
  );
}

/** What is not as it should be. */
function Standing({ node }: { readonly node: NodeState }) {
  const { liveness, servesReads, takesWrites } = node;
  if (liveness === 'down') return <span class="tag bad">down</span>;
  if (liveness === 'unknown') return <span class="tag">not met yet</span>;
  if (!takesWrites) return <span class="tag warning">disk full</span>;
  if (!servesReads) return <span class="tag healing">rebuilding</span>;
  if (node.health?.failing.length) return <span class="tag bad">requests fail</span>;
  return null;
}

function formatAhead(ms: number): string {
  if (Math.abs(ms) < 0.5) return '±0 ms';
  const sign = ms > 0 ? '+' : '−';
  return `${sign}${Math.abs(ms) < 10_000 ? `${Math.round(Math.abs(ms))} ms` : formatSpan(Math.abs(ms))}`;
}

function formatDebt({ missedWrites, mayLack }: NodeState): string | false {
  if (mayLack > missedWrites) return `up to ${formatCount(mayLack)}`;
  return missedWrites > 0 && formatCount(missedWrites);
}

function formatDisk({ health }: NodeState): string | false {
  if (health === undefined) return 'unknown';
  const { disk } = health;
  return (
    disk !== undefined && `${formatBytes(disk.dataBytes)}, ${formatBytes(disk.freeBytes)} free`
  );
}

function formatUptime({ health, downForMs }: NodeState): string {
  if (downForMs !== undefined) return `down for ${formatSpan(downForMs)}`;
  return health === undefined ? 'unknown' : formatSpan(health.uptimeMs);
}
