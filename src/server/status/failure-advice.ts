/** Names the likely cause of failing requests, from their error codes and the nodes' measurements. */
import type { ObservedNode } from './observed-cluster.ts';
import { harmfulDelayMsMin } from './recent-delays.ts';

/** @param failing the nodes through which requests fail, by error code. */
export function failureAdvice(
  failing: ReadonlyMap<string, readonly string[]>,
  nodes: readonly ObservedNode[],
): string {
  if (failing.has('CLOCK_SKEW'))
    return 'Check NTP on every node: a majority of the clocks must agree within 250 ms.';
  const isLate = [...failing.keys()].some((code) => /_TIMEOUT$|^OVERLOADED$/.test(code));
  const delays = isLate ? delayAdvice(nodes) : [];
  const byCode = [...failing].flatMap(([code, names]) =>
    code.endsWith('_TIMEOUT') && delays.length > 0 ? [] : adviceFor(code, names.join(', ')),
  );
  return [...new Set([...delays, ...byCode])].join(' ');
}

function adviceFor(code: string, nodes: string): string {
  if (code === 'OVERLOADED')
    return `The load on ${nodes} exceeds a limit: reduce client concurrency, or add nodes.`;
  if (code.endsWith('_TIMEOUT'))
    return 'No node reports a slow disk, CPU or link: look for a contended key, or raise the timeout.';
  if (code === 'RECORD_DAMAGED' || code === 'REPLICA_FAILURE')
    return 'Replicas cannot serve some keys, as after corruption or a crash: keep all nodes up so that they can repair them.';
  if (code === 'INTERNAL') return `Find the stack trace in the log of ${nodes}, and report a bug.`;
  return `Run quorate status against ${nodes} to see which replicas are unavailable there.`;
}

/** Names the slowest node for each resource that is slow. */
function delayAdvice(nodes: readonly ObservedNode[]): readonly string[] {
  const slowest = (
    delayMsOf: (node: ObservedNode) => number | undefined,
    describe: (name: string, ms: number) => string,
  ): readonly string[] =>
    nodes
      .map((node) => ({ name: node.name, ms: Math.round(delayMsOf(node) ?? 0) }))
      .filter(({ ms }) => ms >= harmfulDelayMsMin)
      .sort((left, right) => right.ms - left.ms)
      .slice(0, 1)
      .map(({ name, ms }) => describe(name, ms));
  // A busy event loop also inflates the commit latencies and round trips that it measures.
  const beyondLoop = (ms: number | undefined, { health }: ObservedNode): number | undefined =>
    ms !== undefined && ms > 2 * (health?.eventLoopDelayMs ?? 0) ? ms : undefined;
  return [
    ...slowest(
      (node) => beyondLoop(node.health?.slowCommitMs, node),
      (name, ms) =>
        `The disk of ${name} is slow (commits take up to ${ms} ms): reduce its I/O load, or use a faster disk.`,
    ),
    ...slowest(
      ({ health }) => health?.eventLoopDelayMs,
      (name, ms) =>
        `${name} is short of CPU (its event loop is up to ${ms} ms late): reduce its load, or add cores or nodes.`,
    ),
    ...slowest(
      (node) => (node.liveness === 'up' ? beyondLoop(node.roundTripMs, node) : undefined),
      (name, ms) =>
        `The link to ${name} is slow (a round trip takes ${ms} ms): check the network, or raise the timeout.`,
    ),
  ];
}
