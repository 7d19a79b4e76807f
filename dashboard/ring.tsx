import { useState } from 'preact/hooks';
import type { DashboardState } from '../src/server/api/http/routes/dashboard-state.ts';
import { formatCount } from './format.ts';
import { nodeColour } from './node-colour.ts';
import type { FoundKey } from './use-outcome.ts';

interface RingProps {
  readonly state: DashboardState;
  readonly found: FoundKey | undefined;
}

type Range = DashboardState['tokenRanges'][number];

const tokenCount = 256;
const outerRadius = 140;
const ownerWidth = 22;
const copyWidth = 9;
const gap = 3;
const letterWidth = 6.5;
const lineHeight = 14;
/** A longer key would not fit into the centre of the ring. */
const hubKeyLengthMax = 32;
/** Half the SVG's width without node labels, and its maximum with them. */
const halfMin = outerRadius + 12;
const halfMax = outerRadius + 60;

/**
 * Draws the token ring with one band per replica, the owner outermost. Arcs of nodes that are down
 * are hollow, which shows how many live replicas each range has. The pointer or the arrow keys
 * select a range. A moving range has an outer arc in the colour of its new replica.
 *
 * Each arc is a dashed circle whose `pathLength` makes one unit equal to one token.
 */
export function Ring({ state, found }: RingProps) {
  const { tokenRanges: ranges, reach } = state;
  const [pointed, setPointed] = useState<number>();
  const shown = pointed === undefined ? found && rangeOf(ranges, found.token) : ranges[pointed];
  const move = (event: KeyboardEvent) => {
    const step = { ArrowRight: 1, ArrowUp: 1, ArrowLeft: -1, ArrowDown: -1 }[event.key];
    if (event.key === 'Escape') setPointed(undefined);
    if (step === undefined) return;
    event.preventDefault();
    setPointed(((pointed ?? -step) + step + ranges.length) % ranges.length);
  };
  const names = ownerLabels(state);
  const width = Math.max(halfMin, ...names.map((name) => name.half));
  const hasNames = names.length > 0 && width <= halfMax;
  const half = hasNames ? width : halfMin;
  return (
    <section class="card ring">
      <div
        class="dial"
        role="slider"
        tabIndex={0}
        aria-label="Token ranges and their replicas"
        aria-valuemin={0}
        aria-valuemax={ranges.length - 1}
        aria-valuenow={pointed ?? 0}
        aria-valuetext={describeRange(state, shown ?? ranges[0])}
        onKeyDown={move}
        onFocus={(event) => event.currentTarget.matches(':focus-visible') && setPointed(0)}
        onBlur={() => setPointed(undefined)}
        onPointerMove={(event) => setPointed(ranges.indexOf(rangeAt(event, ranges) as Range))}
        onPointerLeave={() => setPointed(undefined)}
      >
        <svg viewBox={`${-half} ${-half} ${2 * half} ${2 * half}`} aria-hidden="true">
          {ranges.map((range, index) => (
            <g key={range.first} class={pointed === undefined || shown === range ? '' : 'aside'}>
              {range.preferenceList.map((holder, copy) => (
                <Arc key={holder} state={state} range={range} holder={holder} copy={copy} />
              ))}
              {range.next.length > 0 && <BootstrapArc state={state} range={range} />}
              {reach[index] !== 'all' && (
                <circle {...dash(range, outerRadius + 7, 2)} class="lost" stroke-width="3" />
              )}
            </g>
          ))}
          {hasNames &&
            names.map(({ name, tokens, liveness, x, y, anchor }) => (
              <text key={name} x={x} y={y} text-anchor={anchor} class={liveness}>
                {name}
                <tspan x={x} dy={lineHeight} class="tokens">
                  {tokens}
                </tspan>
              </text>
            ))}
          {found !== undefined && <Mark token={found.token} copies={copiesOf(state)} />}
        </svg>
        <Hub state={state} range={shown} found={pointed === undefined ? found : undefined} />
      </div>
      {!hasNames && <OwnerList state={state} />}
    </section>
  );
}

interface ArcProps {
  readonly state: DashboardState;
  readonly range: Range;
  readonly holder: string;
  readonly copy: number;
}

function Arc({ state, range, holder, copy }: ArcProps) {
  const index = state.nodes.findIndex(({ name }) => name === holder);
  const width = copy === 0 ? ownerWidth : copyWidth;
  const radius = middleOf(copy);
  const isUp = state.nodes[index]?.liveness === 'up';
  return (
    <g style={{ stroke: nodeColour(index), opacity: copy === 0 ? 1 : 0.62 }}>
      <circle {...dash(range, radius, gap)} stroke-width={width} />
      {!isUp && (
        <circle {...dash(range, radius, gap + 2.5)} stroke-width={width - 2.5} class="hollow" />
      )}
    </g>
  );
}

/** Marks a moving range with the colour of the node that is bootstrapping it. */
function BootstrapArc({ state, range }: Pick<ArcProps, 'state' | 'range'>) {
  const entering = range.next.find((node) => !range.preferenceList.includes(node));
  const index = state.nodes.findIndex(({ name }) => name === entering);
  return (
    <g class="arrival" style={{ stroke: nodeColour(index) }}>
      <circle {...dash(range, outerRadius + 7, gap)} stroke-width="5" />
    </g>
  );
}

/** The radius of the middle of a band. */
function middleOf(copy: number): number {
  if (copy === 0) return outerRadius - ownerWidth / 2;
  return outerRadius - ownerWidth - gap - copyWidth / 2 - (copy - 1) * (copyWidth + gap);
}

/** Circle attributes that draw only one token range, with half a gap at each end. */
function dash({ first, last }: Range, radius: number, gapWidth: number) {
  const isWhole = last - first + 1 === tokenCount;
  const gapTokens = isWhole ? 0 : (gapWidth / (2 * Math.PI * radius)) * tokenCount;
  const length = last - first + 1 - gapTokens;
  return {
    r: radius,
    pathLength: tokenCount,
    'stroke-dasharray': `${length} ${tokenCount - length}`,
    'stroke-dashoffset': -(first + gapTokens / 2),
  };
}

function pointAt(token: number, radius: number): { readonly x: number; readonly y: number } {
  const angle = (token / tokenCount) * 2 * Math.PI;
  return { x: radius * Math.sin(angle), y: -radius * Math.cos(angle) };
}

/**
 * Positions a label with each owner's name and token range. Returns none unless each owner's tokens
 * are contiguous.
 */
function ownerLabels({ nodes, tokenRanges: ranges }: DashboardState) {
  const parts = mergeByOwner(ranges);
  if (new Set(parts.map(({ name }) => name)).size < parts.length) return [];
  return parts.map(({ name, first, last }) => {
    const { x, y } = pointAt((first + last + 1) / 2, outerRadius + 18);
    const isAside = Math.abs(x) > 20;
    const anchor = isAside ? (x > 0 ? 'start' : 'end') : 'middle';
    const liveness = nodes.find((node) => node.name === name)?.liveness;
    const tokens = formatTokens({ first, last });
    const textWidth = Math.max(name.length, tokens.length) * letterWidth;
    // The second line extends the label away from the ring.
    const nameY = y + 4 + (lineHeight / 2) * (y / (outerRadius + 18) - 1);
    const half = Math.max(isAside ? Math.abs(x) + textWidth : 0, Math.abs(y) + 12 + lineHeight);
    return { name, tokens, liveness, x, y: nameY, anchor, half } as const;
  });
}

/** Lists each node's token ranges below a ring that has no room for labels. */
function OwnerList({ state: { nodes, tokenRanges } }: Pick<RingProps, 'state'>) {
  const parts = mergeByOwner(tokenRanges);
  return (
    <ul class="owners">
      {nodes.map(({ name }, index) => {
        const owned = parts.filter((part) => part.name === name);
        return (
          <li key={name}>
            <i class="swatch" style={{ '--colour': nodeColour(index) }} />
            {name} <span class="tokens">{owned.map(formatTokens).join(', ') || 'no tokens'}</span>
          </li>
        );
      })}
    </ul>
  );
}

/** `first` is negative for a range that wraps around. */
function formatTokens({ first, last }: Pick<Range, 'first' | 'last'>): string {
  return `${(first + tokenCount) % tokenCount}–${last}`;
}

/** Merges adjacent ranges that have the same owner, even if their other replicas differ. */
function mergeByOwner(ranges: readonly Range[]) {
  const parts: { readonly name: string; first: number; last: number }[] = [];
  for (const { first, last, preferenceList } of ranges) {
    const [name = ''] = preferenceList;
    const before = parts.at(-1);
    if (before?.name === name) before.last = last;
    else parts.push({ name, first, last });
  }
  // The ring wraps around from the last token to the first.
  const [start, end] = [parts[0], parts.at(-1)];
  if (start !== undefined && end !== undefined && start !== end && start.name === end.name) {
    start.first = end.first - tokenCount;
    parts.pop();
  }
  return parts;
}

/** Marks the selected key's token with a line across all replica bands. */
function Mark({ token, copies }: { readonly token: number; readonly copies: number }) {
  const from = pointAt(token + 0.5, middleOf(copies - 1) - copyWidth / 2 - 5);
  const to = pointAt(token + 0.5, outerRadius + 6);
  return (
    <g class="mark">
      <line x1={from.x} y1={from.y} x2={to.x} y2={to.y} />
      <circle cx={to.x} cy={to.y} r="4" />
    </g>
  );
}

/** The centre of the ring: the number of live nodes, or the replicas of the selected range. */
function Hub({ state, range, found }: RingProps & { readonly range: Range | undefined }) {
  const { nodes } = state;
  const copies = copiesOf(state);
  if (range === undefined) {
    const up = nodes.filter(({ liveness }) => liveness === 'up').length;
    return (
      <div class="hub">
        <b>
          {up}
          <small>/{nodes.length}</small>
        </b>
        <span>nodes up</span>
        <span>
          {copies === 1 ? '1 copy' : `${copies} copies`}
          {copies < 5 && ' of each key'}
        </span>
      </div>
    );
  }
  return (
    <div class="hub">
      {found === undefined ? (
        <span>tokens {formatTokens(range)}</span>
      ) : (
        <span class="key">
          {found.name.length > hubKeyLengthMax ? 'the selected key' : found.name}
        </span>
      )}
      <ol>
        {range.preferenceList.map((holder) => {
          const index = nodes.findIndex(({ name }) => name === holder);
          const isUp = nodes[index]?.liveness === 'up';
          return (
            <li key={holder} class={isUp ? '' : 'down'}>
              <i class="swatch" style={{ '--colour': nodeColour(index) }} />
              {holder}
            </li>
          );
        })}
      </ol>
      {range.next.length > 0 && <span>moving to {range.next.join(', ')}</span>}
    </div>
  );
}

const copiesOf = ({ tokenRanges }: DashboardState) => tokenRanges[0]?.preferenceList.length ?? 0;

function rangeOf(ranges: readonly Range[], token: number): Range | undefined {
  return ranges.find(({ first, last }) => first <= token && token <= last);
}

function rangeAt(event: PointerEvent, ranges: readonly Range[]): Range | undefined {
  const box = (event.currentTarget as Element).getBoundingClientRect();
  const x = event.clientX - box.left - box.width / 2;
  const y = event.clientY - box.top - box.height / 2;
  const turn = (Math.atan2(x, -y) / (2 * Math.PI) + 1) % 1;
  return rangeOf(ranges, Math.floor(turn * tokenCount));
}

function describeRange({ nodes }: DashboardState, range: Range | undefined): string {
  if (range === undefined) return '';
  const holders = range.preferenceList.map((holder) => {
    const isUp = nodes.find(({ name }) => name === holder)?.liveness === 'up';
    return isUp ? holder : `${holder}, which is down`;
  });
  const next = range.next.length === 0 ? '' : `; moving to ${range.next.join(', ')}`;
  return `Tokens ${formatCount(range.first)} to ${range.last}: ${holders.join('; ')}${next}`;
}
