import assert from 'node:assert/strict';
import { it } from 'node:test';
import { type LogData, silentLogger } from '../../../../../src/runtime/logger.ts';
import { SystemClock } from '../../../../../src/runtime/system-clock.ts';
import { Audit } from '../../../../../src/server/api/auth/audit.ts';

it("shortens a caller's text in the audit log, but no key and no list of users", () => {
  const logged: unknown[] = [];
  const log = (_event: string, data: LogData = {}) => logged.push(data['text']);
  const audit = new Audit({
    clock: new SystemClock(),
    logger: { ...silentLogger, info: log, warn: log },
  });
  const call = { user: 'ada', peer: '127.0.0.1:1', method: 'ChangeRing' };
  const [long, key] = ['x'.repeat(4e6), `hex:${'ff'.repeat(1_024)}`];
  audit.done(call, { text: long });
  audit.refused({ ...call, ...{ text: long } }, 'PERMISSION_DENIED');
  audit.done(call, { text: key });
  audit.usersChanged({ text: long });
  const short = `${'x'.repeat(1_050)}…${'x'.repeat(1_050)}`;
  assert.deepEqual(logged, [short, short, key, long]);
});
