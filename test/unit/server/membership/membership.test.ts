import { StaticMembership } from '../../../../src/server/membership/membership.ts';
import { keeperOf, ringOf } from '../../../support/cluster/node-context.ts';
import { membershipConformance } from '../../../support/conformance/membership.ts';

membershipConformance('StaticMembership', async (nodes) => ({
  membership: new StaticMembership(keeperOf(ringOf(...nodes))),
}));
