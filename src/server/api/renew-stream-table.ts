import type { Http2Session } from 'node:http2';
import { isMap } from 'node:util/types';
import { copyInterval } from '../../base/churn-map.ts';

/**
 * Regularly copies the Map in which Node.js keeps a session's open streams, for the reason given in
 * `churn-map.ts`. Otherwise finished calls are promoted to the old generation, and garbage collection
 * takes a fifth of a busy node's CPU time.
 *
 * The Map is private to Node.js. If an update moves it, this does nothing and a test fails.
 *
 * @returns whether the Map was found.
 */
export function renewStreamTable(session: Http2Session): boolean {
  const symbol = Object.getOwnPropertySymbols(session).find(
    ({ description }) => description === 'state',
  );
  const state: { streams?: unknown } | undefined = symbol && Reflect.get(session, symbol);
  if (!isMap(state?.streams)) return false;
  const table = state as { streams: Map<unknown, unknown> };
  let opened = 0;
  session.on('stream', () => {
    if (++opened < Math.max(copyInterval, table.streams.size)) return;
    opened = 0;
    table.streams = new Map(table.streams);
  });
  return true;
}
