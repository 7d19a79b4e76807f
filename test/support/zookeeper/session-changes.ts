import type { SessionState } from '../../../src/zookeeper/session-keeper.ts';
import type { ZookeeperSession } from '../../../src/zookeeper/zookeeper-session.ts';

export interface SessionChange {
  readonly state: SessionState;
  readonly sessionId: bigint | undefined;
  /** Whether this is the session's first connection. */
  readonly isNewSession: boolean;
}

/** Returns a list that grows with each state change of the session. */
export function recordChanges(session: ZookeeperSession): SessionChange[] {
  const changes: SessionChange[] = [];
  let connectedId: bigint | undefined;
  session.onState((state) => {
    const { sessionId } = session;
    const isNewSession = state === 'connected' && sessionId !== connectedId;
    if (isNewSession) connectedId = sessionId;
    changes.push({ state, sessionId, isNewSession });
  });
  return changes;
}
