import { StaticMembership } from '../../../src/server/membership/membership.ts';
import { membershipConformance } from '../../conformance/membership.ts';
import { keeperOf, ringOf } from '../../support/cluster/node-context.ts';

membershipConformance('StaticMembership', async (nodes) => ({
  membership: new StaticMembership(keeperOf(ringOf(...nodes))),
}));
