import type { QuorateClient } from '../quorate-client.ts';

/** What `quorate/node-cron` exports: one process runs a job that many have on their schedule. */

/** Long after the last clock of all processes has passed the moment. */
const ttlMs = 86_400_000;

/**
 * Chooses the process that runs a job, for each time that it is due.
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
