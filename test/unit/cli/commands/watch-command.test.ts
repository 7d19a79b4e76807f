import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  KeyValue,
  type WatchRequest,
  WatchResponse,
} from '../../../../generated/quorate/v1/key_value.ts';
import { Execution } from '../../../../src/base/execution.ts';
import { watchCommand } from '../../../../src/cli/commands/watch-command.ts';
import { commandLineSession, type Session } from '../../../../src/cli/framework/session.ts';
import type { NodeClient } from '../../../../src/client/transport/node-client.ts';

/** `a1` is the key `a` at version 1, and `-a1` is its deletion or expiry. */
function responseOf(event: string): WatchResponse {
  const [, minus, key, version = ''] = /^(-?)(\w)(\d)$/.exec(event) ?? [];
  if (key === undefined)
    return WatchResponse.create({ restart: event === 'restart', isCurrent: event === 'current' });
  const valueForm = minus ? undefined : ({ $case: 'value', value: 'v' } as const);
  const keyForm = { $case: 'textKey', value: key } as const;
  return WatchResponse.create({ changes: [KeyValue.create({ keyForm, valueForm, version })] });
}

/** Watches the initial keys and the events that follow them, then presses Ctrl-C. */
async function watch(flags: object, initial: string, later: string) {
  const interruption = new AbortController();
  const printed: string[] = [];
  async function* respond({ includeCurrent }: WatchRequest) {
    const events = `${includeCurrent ? initial : ''} current ${later}`;
    yield* events.trim().split(' ').map(responseOf);
    interruption.abort();
  }
  const session: Session = {
    ...commandLineSession,
    isConsole: true,
    interruption: interruption.signal,
    say: () => undefined,
    print: (line) => {
      const { watch: marker, key, found, version = '' } = JSON.parse(line);
      printed.push(marker ?? `${found ? '' : '-'}${key}${version}`);
    },
    ask: (_args, call) => call({ watch: respond } as unknown as NodeClient),
  };
  const args = { prefix: '', current: false, output: 'json', ...flags };
  return [await watchCommand.run(args, session, new Execution()), printed.join(' ')];
}

describe('watch --limit', () => {
  for (const [what, later, change] of [
    ['a write', 'a2', 'a2'],
    ['an expiry', '-a1', '-a1'],
    ['a write after a restart', 'restart a1 b1 current a2', 'a2'],
    ['a write during an outage', 'restart a1 b2 current', 'b2'],
    ['a new key during an outage', 'restart a1 c2 b1 current', 'c2'],
    ['a delete during an outage', 'restart b1 current', '-a'],
    ['a delete between two restarts', 'restart a1 restart b1 current', '-a'],
  ] as const) {
    it(`ends at ${what}`, async () =>
      assert.deepEqual(await watch({ limit: 1 }, 'a1 b1', later), [0, `current ${change}`]));
  }

  it('does not count resent keys or repeated events', async () => {
    const later = 'a1 -b2 -b2 restart a1 current';
    assert.deepEqual(await watch({ limit: 2 }, 'a1 b1', later), [1, 'current -b2']);
  });

  it('does not count the replayed delete of an absent key', async () => {
    assert.deepEqual(await watch({ limit: 1, current: true }, '', '-c1'), [1, 'current']);
    const later = 'restart b1 current -a2';
    assert.deepEqual(await watch({ limit: 2 }, 'a1 b1', later), [1, 'current -a']);
  });

  it('counts each current value once with --current', async () => {
    const flags = { limit: 2, current: true };
    assert.deepEqual(await watch(flags, 'a1', 'restart a1 b2 current'), [0, 'a1 current b2']);
  });
});

it('a watch without a limit prints all keys after a restart', async () => {
  assert.deepEqual(await watch({}, 'a1', 'restart a1 current'), [0, 'current restart a1 current']);
});
