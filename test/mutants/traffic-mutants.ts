import type { ScenarioMutant } from './mutant.ts';

/** Bugs in traffic sampling. */
export const trafficScenarioMutants: readonly ScenarioMutant[] = [
  {
    name: 'polls a node of 0.3.0 for a traffic sample',
    edits: [
      {
        file: 'src/server/traffic/gather-traffic.js',
        find: "links.capabilities.supports(node, 'traffic-sampling')",
        replace: 'true',
      },
    ],
    test: ['test/scenarios/monitoring/traffic-samples.test.js', 'names nodes that are down'],
  },
];
