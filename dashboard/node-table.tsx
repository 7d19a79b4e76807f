import { useRef } from 'preact/hooks';
import { formatHostPort } from '../src/model/node-address.ts';
import { keepsHints, type RepairMode } from '../src/model/repair-mode.ts';
import type { DashboardState } from '../src/server/api/http/routes/dashboard-state.ts';
import { clockSkewMsMax } from '../src/server/protocol/clock-monitor.ts';
import { formatBytes, formatCount, formatMs, formatSpan } from './format.ts';
import { nodeColour } from './node-colour.ts';

type NodeState = DashboardState['nodes'][number];

/** Lists all nodes, with links to their own dashboards. */
export function NodeTable({ state }: { readonly state: DashboardState }) {
  const hasZones = state.nodes.some(({ zone }) => zone !== undefined);
  const backlogs = useBacklogs(state);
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
            <th class="number">Entries</th>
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
              missed={backlogs[index] ?? false}
              emptyBacklog={formatEmptyBacklog(state)}
              hasZones={hasZones}
              isSelf={node.name === state.node}
            />
          ))}
        </tbody>
      </table>
      <p class="faint">Entries include deleted and expired keys until garbage collection.</p>
    </section>
  );
}

interface RowProps {
  readonly node: NodeState;
  readonly index: number;
  readonly isSelf: boolean;
  readonly missed: string | false;
  readonly emptyBacklog: string | false;
  readonly hasZones: boolean;
}

function Row({ node, index, isSelf, missed, emptyBacklog, hasZones }: RowProps) {
  const address = formatHostPort(node);
  const { name, liveness, entries, roundTripMs, clockAheadMs, problem } = node;
  const isUp = liveness === 'up';
  return (
    <tr class={liveness}>
      <th scope="row">
        <i class="swatch" style={{ '--colour': nodeColour(index) }} />
        {isSelf ? name : <a href={`//${address}/`}>{name}</a>}{' '}
        {isSelf && <span class="tag">this node</span>} <StatusTag node={node} />
      </th>
      <td class="address">{address}</td>
      {hasZones && <StatCell label="zone" value={node.zone ?? false} />}
      <StatCell label="version" value={node.version ?? false} />
      <StatCell label="entries" value={entries !== undefined && formatCount(entries)} />
      {isUp || isSelf ? (
        <>
          <StatCell label="round trip" value={roundTripMs !== undefined && formatMs(roundTripMs)} />
          <StatCell
            label="clock"
            value={clockAheadMs !== undefined && formatClockOffset(clockAheadMs)}
            isAlarming={Math.abs(clockAheadMs ?? 0) > clockSkewMsMax}
          />
        </>
      ) : (
        <td colSpan={2} class="problem">
          {problem}
        </td>
      )}
      <StatCell label="disk" value={formatDisk(node)} />
      <StatCell label={node.downForMs === undefined ? 'uptime' : ''} value={formatUptime(node)} />
      <StatCell
        label="missed writes"
        value={missed || emptyBacklog}
        isAlarming={missed !== false}
      />
    </tr>
  );
}

interface StatCellProps {
  readonly label: string;
  readonly value: string | false;
  readonly isAlarming?: boolean;
}

/** A table cell. Narrow screens show its label inline and hide it if it has no value. */
function StatCell({ label, value, isAlarming = false }: StatCellProps) {
  const modifier = value === false ? 'none' : isAlarming ? 'alarming' : '';
  return (
    <td class={`number ${modifier}`} data-label={label}>
      {value === false ? '–' : value}
    </td>
  );
}

/** A tag for the node's most serious problem, if any. */
function StatusTag({ node }: { readonly node: NodeState }) {
  const { liveness, servesReads, takesWrites } = node;
  if (liveness === 'down') return <span class="tag bad">down</span>;
  if (liveness === 'unknown') return <span class="tag">no contact yet</span>;
  const storageProblem = node.health?.storageProblem;
  if (storageProblem) return <span class="tag bad">storage {storageProblem}</span>;
  if (!takesWrites) return <span class="tag warning">disk full</span>;
  if (!servesReads) return <span class="tag healing">rebuilding</span>;
  if (node.health?.failing.length) return <span class="tag bad">requests fail</span>;
  return null;
}

function formatClockOffset(ms: number): string {
  if (Math.abs(ms) < 0.5) return '±0 ms';
  const sign = ms > 0 ? '+' : '−';
  return `${sign}${Math.abs(ms) < 10_000 ? `${Math.round(Math.abs(ms))} ms` : formatSpan(Math.abs(ms))}`;
}

/**
 * Formats each node's missed writes. The count omits the hints on unreachable nodes, so it is then a
 * lower bound. A node that stays down cannot catch up, so its highest count still holds.
 */
function useBacklogs({ nodes }: DashboardState): readonly (string | false)[] {
  const highest = useRef(new Map<string, { count: number; downForMs: number }>()).current;
  return nodes.map((node) => {
    const { name, missedWrites, downForMs = 0 } = node;
    const last = highest.get(name);
    const hasStayedDown = node.liveness === 'down' && last && last.downForMs <= downForMs;
    const count = Math.max(missedWrites, hasStayedDown ? last.count : 0);
    if (node.liveness === 'down') highest.set(name, { count, downForMs });
    else highest.delete(name);
    const isComplete = nodes.every((other) => other === node || other.liveness === 'up');
    return isComplete ? formatBacklog(node) : count > 0 && `at least ${formatCount(count)}`;
  });
}

function formatBacklog({ missedWrites, mayLack }: NodeState): string | false {
  if (mayLack > missedWrites) return `up to ${formatCount(mayLack)}`;
  return missedWrites > 0 && formatCount(missedWrites);
}

/** The text for a node that is not known to have missed writes; `false` if it has missed none. */
function formatEmptyBacklog({ mode, nodes }: DashboardState): string | false {
  if (!keepsHints(mode as RepairMode)) return 'not tracked';
  // An unreachable node may hold the only record of which writes other replicas missed.
  return nodes.some(({ liveness }) => liveness !== 'up') && 'unknown';
}

function formatDisk({ health }: NodeState): string | false {
  if (health === undefined) return 'unknown';
  const { disk } = health;
  if (disk === undefined) return false;
  const { dataBytes, freeBytes, reclaimableBytes = 0 } = disk;
  // Every data file has some free pages.
  const isNotable = reclaimableBytes >= Math.max(1e6, dataBytes / 10);
  const reclaimable = isNotable ? ` (${formatBytes(reclaimableBytes)} reclaimable)` : '';
  return `${formatBytes(dataBytes)}${reclaimable}, ${formatBytes(freeBytes)} free`;
}

function formatUptime({ health, downForMs }: NodeState): string {
  if (downForMs !== undefined) return `down for ${formatSpan(downForMs)}`;
  return health === undefined ? 'unknown' : formatSpan(health.uptimeMs);
}
