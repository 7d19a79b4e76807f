import type { Profile } from '../simulation/profile.ts';
import type { Edit, Mutant } from './mutant.ts';

function mutant(name: string, profile: Partial<Profile>, ...edits: readonly Edit[]): Mutant {
  return { name, mode: 'incidents', edits, profile };
}

const three = { nodes: 3, replicationFactor: 3 };

/** Wrong results and dead ends after an outage or an operator's mistake. */
export const incidentMutants: readonly Mutant[] = [
  mutant(
    'refuses writes at ONE on a restarted lone node',
    { ...three, incident: 'full stop' },
    {
      file: 'src/server/protocol/clock-monitor.js',
      find: 'this.#samples.size > 0 || isInherited',
      replace: 'this.#samples.size > 0',
    },
  ),
  mutant(
    'takes the ZooKeeper root of a running cluster',
    { ...three, incident: 'second cluster' },
    {
      file: 'src/server/peers/identity/cluster-joining.js',
      find: 'await this.#isInUse(register)',
      replace: 'false',
    },
  ),
  mutant(
    'restores into the ZooKeeper root of a running cluster',
    { ...three, incident: 'restore drill' },
    {
      file: 'src/server/membership/zookeeper-register.js',
      find: "(await this.#context.foreignPresence([])) === 'none'",
      replace: 'true',
    },
  ),
  mutant(
    'fails puts on the version bound of a fast clock',
    { incident: 'two fast clocks' },
    {
      file: 'src/server/coordinator/quorum/write-operation.js',
      find: 'isTooFarAhead(reply.version?.clock ?? 0n, timeMs)',
      replace: 'false',
    },
  ),
  mutant(
    'waits to exceed the promise of a fast clock',
    { replicationFactor: 3, incident: 'two fast clocks' },
    {
      file: 'src/server/coordinator/cas/acceptor-group.js',
      find: 'isTooFarAhead(reply.promised.clock, timeMs + promiseWaitMsMax)',
      replace: 'false',
    },
  ),
  mutant(
    'votes after a peer has refused its data',
    { ...three, incident: 'old disk' },
    {
      file: 'src/server/peers/link-set.js',
      find: 'this.stop();',
      replace: 'this.#joining.stop();',
    },
  ),
  mutant(
    'accepts a machine that was reverted with its memory',
    { ...three, incident: 'reverted machine' },
    {
      file: 'src/server/peers/link-set.js',
      find: 'this.linkTo(other.node)?.welcome?.incarnation',
      replace: 'this.#accepted.get(other.node)',
    },
  ),
  mutant(
    'lets two rebuilds of five replicas wait for each other',
    { nodes: 5, replicationFactor: 5, incident: 'two lost disks' },
    {
      file: 'src/server/repair/rebuild.js',
      find: 'this.#isRedundant(source)',
      replace: 'false',
    },
  ),
  mutant(
    'completes a rebuild without a majority of sources',
    { ...three, incident: 'two lost disks' },
    {
      file: 'src/server/repair/rebuild.js',
      find: "streamed.length >= requiredAcks('QUORUM', replicas.length)",
      replace: 'streamed.length > 0',
    },
  ),
  mutant(
    'hides that a rollback waits for a lost node',
    { ...three, incident: 'aborted replacement' },
    {
      file: 'src/server/handlers/ring-handlers.js',
      find: 'without.includes(node) && canDoWithout(ring, node)',
      replace: 'without.includes(node)',
    },
  ),
  mutant(
    'keeps a leaver waiting for a lost node',
    { nodes: 4, incident: 'leave beside a lost node' },
    {
      file: 'src/server/topology/decommission.js',
      find: '.some(isRepairable)',
      replace: '.length > 0',
    },
  ),
  mutant(
    'advises a rebuild without an intact majority',
    { ...three, incident: 'two lost disks' },
    {
      file: 'src/server/status/health-summary.js',
      find: '!lacksIntactMajority(cluster)',
      replace: 'true',
    },
  ),
];
