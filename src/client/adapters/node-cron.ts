import type { QuorateClient } from '../quorate-client.ts';

/** Entry point of `quorate/node-cron`: runs each scheduled job in only one process. */

/** How long a run is remembered. Far exceeds any clock skew between the processes. */
const ttlMs = 86_400_000;

/**
 * Creates a node-cron run coordinator, which selects one process for each scheduled run.
 *
 *     cron.setRunCoordinator(runCoordinator(client));
 *     cron.schedule('0 3 * * *', cleanUp, { name: 'clean-up', distributed: true });
 */
export function runCoordinator(client: Pick<QuorateClient, 'runOnce'>) {
  return {
    shouldRun: async (key: string): Promise<boolean> => {
      const { ran } = await client.runOnce(`cron:${key}`, { ttlMs }, () => undefined);
      return ran;
    },
  };
}
