import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { isSoak, skipUnlessLong } from '../../support/long-suite.ts';
import { checkSeeds, drawSeeds } from './check-seeds.ts';
import { type Incident, incidents } from './incident-kinds.ts';
import { runIncidentSeed } from './incidents.ts';

describe('an operator who follows the printed advice', () => {
  const kinds = Object.keys(incidents) as Incident[];
  for (const [index, seed] of drawSeeds(kinds.length).entries()) {
    const incident = kinds[index] ?? assert.fail();
    it(`resolves the incident "${incident}"`, async () => {
      const { problems } = await runIncidentSeed({ seed, profile: { incident } });
      assert.deepEqual(problems, [], `seed ${seed}`);
    });
  }

  it('resolves random incidents', { skip: skipUnlessLong }, (context) =>
    checkSeeds(drawSeeds(isSoak ? 500 : 5), context, 'incidents'),
  );
});
