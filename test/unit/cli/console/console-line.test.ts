/** Console input and output, without a terminal or a cluster. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import { completeLine, runLine } from '../../../../src/cli/console/console-line.ts';
import { ConsoleSession } from '../../../../src/cli/console/console-session.ts';
import { CoordinatorSelector } from '../../../../src/cli/framework/coordinator-selector.ts';
import { commandLineSession } from '../../../../src/cli/framework/session.ts';
import type { NodeClient } from '../../../../src/client/transport/node-client.ts';
import type { GetResult, Written } from '../../../../src/client/transport/responses.ts';
import { outgoingValue, type PlainValue } from '../../../../src/wire/value-proto.ts';
import { describedCluster, describedNode } from '../../../support/cluster/described-cluster.ts';
import { fc } from '../../../support/fast-check.ts';
import { temporaryFolder } from '../../../support/processes.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

const answers = { writeTimeMs: 0, explanation: undefined };
const absent: GetResult = { ...answers, value: undefined, version: '', expireTimeMs: undefined };
const stored: Written = { ...answers, version: 'v1' };

const node = (name: string, port: number) => describedNode({ name, host: '127.0.0.1', port });
const nodes = [node('replica0', 9090), node('replica1', 9091)];

/** A session with scripted responses that records its output, requests and connections. */
function startSession(told: Partial<NodeClient> = {}, target = '127.0.0.1:9090', credentials = {}) {
  const time = new SimulatedTime();
  const printed: string[] = [];
  const said: string[] = [];
  const calls: unknown[][] = [];
  const targets: string[] = [];
  const answering =
    (verb: string, answer: unknown) =>
    async (key: unknown, ...rest: unknown[]) => {
      calls.push([verb, key, ...rest]);
      return answer;
    };
  const open = (address: string): NodeClient => {
    targets.push(address);
    const name = address.endsWith('9090') ? 'replica0' : 'replica1';
    const client = {
      connect: async () => undefined,
      within: () => client,
      get: answering('get', absent),
      put: answering('put', stored),
      delete: answering('delete', stored),
      expire: answering('expire', stored),
      describeCluster: async () => describedCluster({ node: name, nodes }),
      close: () => undefined,
      ...told,
    } as unknown as NodeClient;
    return client;
  };
  const print = (line: string) => void printed.push(line);
  const say = (line: string) => void said.push(line);
  const session = new ConsoleSession(
    {
      open: (to, onMoved) => {
        const seeds = { list: async () => to.split(',').map((address) => ({ address })) };
        const clock = new SimulatedHost(time);
        return new CoordinatorSelector({ clock, seeds, open }, onMoved);
      },
      credentials,
      commandLine: { ...commandLineSession, print, say },
    },
    target,
  );
  return { session, printed, said, calls, targets, time };
}

const quorum = { consistency: 'QUORUM', explain: false };
const put = { ...quorum, ttlMs: undefined };
const text = (value: string) => ({ kind: 'text', text: value });

const understood: readonly (readonly [string, readonly unknown[]])[] = [
  ['  GET   user  one ', ['get', 'user', { ...quorum, consistency: 'ONE' }]],
  ['get "two words"', ['get', 'two words', quorum]],
  ['get user -c ALL', ['get', 'user', { ...quorum, consistency: 'ALL' }]],
  ['explain get user', ['get', 'user', { ...quorum, explain: true }]],
  ['explain get true', ['get', 'true', { ...quorum, explain: true }]],
  ['put k hello', ['put', 'k', text('hello'), put]],
  ['put k one', ['put', 'k', text('one'), put]],
  ['put k "deny all"', ['put', 'k', text('deny all'), put]],
  ['put k "1;"', ['put', 'k', text('1;'), put]],
  ['put k a;b', ['put', 'k', text('a;b'), put]],
  ['put k C:\\dir\\', ['put', 'k', text('C:\\dir\\'), put]],
  ['put k /dev/stdin', ['put', 'k', text('/dev/stdin'), put]],
  ['put k hello quorum', ['put', 'k', text('hello'), put]],
  ['put k [1] all', ['put', 'k', text('[1]'), { ...put, consistency: 'ALL' }]],
  ['put k 1 --json all', ['put', 'k', { kind: 'json', json: 1 }, { ...put, consistency: 'ALL' }]],
  ['put k "hello" all', ['put', 'k', text('hello'), { ...put, consistency: 'ALL' }]],
  ['put k hello all', ['put', 'k', text('hello'), { ...put, consistency: 'ALL' }]],
  ['put k "--json"', ['put', 'k', text('--json'), put]],
  ['put k "- buy milk"', ['put', 'k', text('- buy milk'), put]],
  ['put k -- -x', ['put', 'k', text('-x'), put]],
  ['put k ""', ['put', 'k', text(''), put]],
  ['put k {"a":1}', ['put', 'k', text('{"a":1}'), put]],
  ['put k --json {"a": "it\'s"}', ['put', 'k', { kind: 'json', json: { a: "it's" } }, put]],
  ['put k --json true', ['put', 'k', { kind: 'json', json: true }, put]],
  ['put k --hex 00ff', ['put', 'k', { kind: 'bytes', bytes: Buffer.from([0, 255]) }, put]],
  [
    'put k --ttl 1.5s hello one',
    ['put', 'k', text('hello'), { ...put, consistency: 'ONE', ttlMs: 1_500 }],
  ],
  ['del k', ['delete', 'k', quorum]],
  ['exists k one', ['get', 'k', { consistency: 'ONE' }]],
];

const refused: readonly (readonly [string, RegExp])[] = [
  ['got 7', /^unknown command "got"\. Did you mean get\? Type "help" for a list\./],
  ['help nonsense', /^unknown command "nonsense"/],
  ['get', /an argument is missing: use get <key..>/],
  ['locate 7 8', /unexpected argument "8" for locate <key>/],
  ['put 7', /give one value/],
  [
    'put 7 hello world',
    /unexpected argument "world" for put <key> \[value\]: quote text with spaces/,
  ],
  ['put a 1;', /"1;" would be read with its punctuation/],
  ['put a, 1', /"a," would be read with its punctuation/],
  ['put a “hello”', /would be read with its punctuation/],
  ['increment n;', /"n;" would be read with its punctuation/],
  ['delete a b\\', /would be read with its punctuation/],
  ['put k --file /dev/stdin', /reads its commands from stdin/],
  ['put k --file /dev/fd/0', /reads its commands from stdin/],
  ['import /dev/stdin', /reads its commands from stdin/],
  ['put k v -h db1', /-h shows help and takes no value/],
  ['put 9 x QUORAM', /unexpected argument .* Did you mean QUORUM\?/],
  ['ttl 9 onee', /unexpected argument .* Did you mean ONE\?/],
  ['delete 9 QUORAM', /"QUORAM" is not a level\. Did you mean QUORUM\?/],
  ['del 8 9 qourum', /Did you mean QUORUM\?/],
  ['get 7 LOCAL_QUORUM', /Did you mean QUORUM\?/],
  ['explain get 7 LOCAL_ONE', /Did you mean ONE\?/],
  ['clear user:', /unexpected argument .* for clear/],
  ['put 7 "open', /a quote is not closed/],
  ['put 7 --hex 0', /not hexadecimal/],
  ['put 7 --json {x}', /not JSON/],
  ['put 7 {', /a bracket is not closed/],
  ["put 7 'O''Neill'", /follows a closing quote/],
  ['put 7 "{"tier":"gold"}"', /follows a closing quote/],
  ['delete "a"; get b', /follows a closing quote/],
  ['put 7 "C:\\tools\\new"', /is an escape/],
  ['delete --prefix="a"', /put a space instead of =/],
  ['put 7 hello --ttl soon', /"soon" is not a duration/],
  ['level MOST', /"MOST" is not a level/],
  ['explain', /use explain <on-or-off>/],
  ['use nobody', /unknown node "nobody": the nodes are/],
  ['use host:port', /"host:port" is not host:port/],
  ['get 7 -x_', /-x_ is not a flag/],
  ['cluster', /unknown command "cluster"/],
];

describe('a console line', () => {
  for (const [line, call] of understood) {
    it(`is run: ${line}`, async () => {
      const { session, calls, said } = startSession();
      await runLine(session, line);
      assert.deepEqual(calls, [call], said.join('\n'));
    });
  }

  for (const [line, sentence] of refused) {
    it(`is refused: ${line}`, async () => {
      const { session, calls, said } = startSession();
      assert.equal(await runLine(session, line), 2);
      assert.match(said.join('\n'), sentence);
      assert.deepEqual(calls, []);
    });
  }

  it('never crashes the console on arbitrary input', async () => {
    const { session } = startSession();
    const anything = fc.oneof(fc.string({ unit: 'binary' }), fc.string());
    const verb = fc.constantFrom(
      'get',
      'put',
      'put k',
      'level',
      'explain',
      'use',
      'explain get',
      '',
    );
    await fc.assert(
      fc.property(verb, anything, async (first, rest) => {
        assert.ok([0, 1, 2, 3].includes(await runLine(session, `${first} ${rest}`)));
      }),
    );
  });
});

describe('a console', () => {
  it('shows its coordinator and its level in the prompt', async () => {
    const { session } = startSession();
    assert.equal(session.prompt, '127.0.0.1:9090 [QUORUM]> ');
    await session.meet();
    await runLine(session, 'level one');
    assert.equal(session.prompt, 'replica0@127.0.0.1:9090 [ONE]> ');
  });

  it('applies its level and explain setting unless the line overrides them', async () => {
    const { session, calls } = startSession();
    for (const line of ['level ALL', 'get k', 'get k ONE', 'explain on', 'get k']) {
      await runLine(session, line);
    }
    assert.deepEqual(
      calls.map(([, , options]) => Object.values(options as object)),
      [
        ['ALL', false],
        ['ONE', false],
        ['ALL', true],
      ],
    );
  });

  it('reports an absent key on stderr', async () => {
    const { session, printed, said } = startSession();
    assert.equal(await runLine(session, 'get 7'), 1);
    assert.deepEqual([printed, said], [[], ['Key does not exist']]);
  });

  it('reads a key that resembles a level if it is quoted, alone or followed by a level', async () => {
    for (const line of ['get 7 "QUORAM"', 'get -- 7 QUORAM', 'get QUORAM', 'get 7 QUORAM ONE']) {
      const { session, calls } = startSession();
      session.terminal = new PassThrough();
      await runLine(session, line);
      assert.equal(calls.at(-1)?.[1], 'QUORAM', line);
    }
  });

  it('refuses a near miss of a short level in a script, as at the prompt', async () => {
    for (const key of ['tree', 'ALLL', 'ANY', 'quorum1']) {
      const { session, calls } = startSession();
      assert.equal(await runLine(session, `delete 9 ${key}`), 2);
      session.terminal = new PassThrough();
      assert.equal(await runLine(session, `delete 9 ${key}`), 2);
      assert.deepEqual(calls, []);
    }
  });

  it('says whether a key exists, and whether a delete on a terminal found it', async (context) => {
    const get = async (key: unknown): Promise<GetResult> => {
      if (key === 'unreadable') throw new QuorateError('PERMISSION_DENIED', {});
      return key === 'a' ? { ...absent, value: { kind: 'text', text: '' } } : absent;
    };
    const { session, printed, calls } = startSession({ get });
    assert.deepEqual(
      [await runLine(session, 'exists a'), await runLine(session, 'exists b')],
      [0, 1],
    );
    await runLine(session, 'delete b');
    process.stdout.isTTY = true;
    context.after(() => Reflect.deleteProperty(process.stdout, 'isTTY'));
    assert.equal(await runLine(session, 'delete a b unreadable'), 0);
    assert.deepEqual(printed, [
      'true',
      'false',
      'deleted at v1',
      'deleted at v1',
      'Key does not exist; tombstone written at v1',
      'deleted at v1',
    ]);
    assert.deepEqual(
      calls.map((call) => call[1]),
      ['b', 'a', 'b', 'unreadable'],
    );
  });

  it('clears the screen of a terminal, and prints nothing in a script', async () => {
    const { session, printed } = startSession();
    assert.equal(await runLine(session, 'clear'), 0);
    const terminal = new PassThrough();
    session.terminal = terminal;
    await runLine(session, 'clear');
    assert.deepEqual([String(terminal.read()), printed], ['\u001b[H\u001b[2J', []]);
  });

  it('reports missing replicas in the wording of the original console', async () => {
    const details = { required: 2, alive: 1, mayHaveApplied: false };
    const fail = () => Promise.reject(new QuorateError('NOT_ENOUGH_REPLICAS', details));
    const { session, said } = startSession({ put: fail });
    assert.equal(await runLine(session, 'put 7 a'), 3);
    assert.match(said[0] ?? '', /^Not enough replicas available: 2 needed, 1 can be reached/);
  });

  it('knows that a write was not sent when the connection is refused', async () => {
    const reason = 'the connection was refused';
    const connect = () =>
      Promise.reject(new QuorateError('CONNECTION_FAILED', { mayHaveApplied: false, reason }));
    const { session, said, calls } = startSession({ connect });
    assert.equal(await runLine(session, 'put 7 a'), 3);
    assert.deepEqual(calls, []);
    assert.deepEqual(said.slice(0, 2), [
      `127.0.0.1:9090 is not responding (${reason})`,
      'nothing was changed.',
    ]);
  });

  it('switches coordinator by name or address, and only on request', async () => {
    const { session, targets } = startSession();
    await session.meet();
    for (const line of ['use replica1', 'use localhost:9090', 'use nobody', 'get 7']) {
      await runLine(session, line);
    }
    assert.deepEqual(targets, ['127.0.0.1:9090', '127.0.0.1:9091', 'localhost:9090']);
  });

  it('reports the cause of a failover if the target has several nodes', async () => {
    const lost = new QuorateError('CONNECTION_FAILED', { mayHaveApplied: true, reason: 'reset' });
    const { session, said } = startSession(
      { put: () => Promise.reject(lost) },
      '127.0.0.1:9090,127.0.0.1:9091',
    );
    await session.meet();
    assert.equal(await runLine(session, 'put 7 a'), 5);
    assert.deepEqual(said.splice(0).slice(-2), [
      'the write may have been applied; it can also take effect later, so repeat it only if applying it twice is impossible or harmless.',
      'the next command will go through another node.',
    ]);
    await runLine(session, 'get 7');
    const moved =
      'replica0 at 127.0.0.1:9090 disconnected during a write; going through replica1 at';
    assert.ok(said[0]?.startsWith(moved), said[0]);
  });

  it('abandons an interrupted command and runs the next line', async () => {
    const { session, said } = startSession({ put: () => new Promise(() => undefined) });
    const waiting = runLine(session, 'put k v');
    session.interrupt();
    assert.equal(await waiting, 4);
    assert.match(
      said.splice(0).join(),
      /^interrupted; an in-flight write may have been applied\.$/,
    );
    assert.equal(await runLine(session, 'get k'), 1);
  });

  it('resends the same value after a failover without rereading its source', async () => {
    const folder = temporaryFolder();
    const path = join(folder.path, 'value');
    writeFileSync(path, 'whole');
    const values: unknown[] = [];
    const put = async (_key: unknown, value: unknown) => {
      values.push(value);
      folder.remove();
      if (values.length === 1) throw new QuorateError('NODE_NOT_READY', { mayHaveApplied: false });
      return stored;
    };
    const { session } = startSession({ put }, '127.0.0.1:9090,127.0.0.1:9091');
    assert.equal(await runLine(session, `put k --file "${path}"`), 0);
    assert.deepEqual(values, [
      { kind: 'bytes', bytes: Buffer.from('whole') },
      { kind: 'bytes', bytes: Buffer.from('whole') },
    ]);
  });

  it('paginates a listing and stops when the user quits', async () => {
    const { session, printed } = startSession();
    session.makeRoom = async (line) => line !== 'c';
    const lines = async function* () {
      yield* ['a', 'b', 'c', 'd'];
    };
    assert.equal(await session.list(lines()), false);
    assert.deepEqual(printed, ['a', 'b']);
  });

  it('completes commands, levels and nodes, and lists each command in its help', async () => {
    const { session, printed } = startSession();
    await session.meet();
    assert.deepEqual(completeLine(session, 'le'), [['level '], 'le']);
    assert.deepEqual(completeLine(session, 'level q'), [['QUORUM '], 'q']);
    assert.deepEqual(completeLine(session, 'use r'), [['replica0 ', 'replica1 '], 'r']);
    assert.deepEqual(completeLine(session, 'get 7'), [[], '7']);
    await runLine(session, 'help');
    for (const verb of ['get', 'put', 'delete', 'status', 'hints', 'display', 'use', 'exit']) {
      assert.match(printed.join('\n'), new RegExp(`^  ${verb} `, 'm'));
    }
  });
});

describe('a console whose connection may have been dropped', () => {
  const args = { server: undefined, zookeeper: undefined, timeout: 2_000 };
  for (const method of ['ask', 'askOne'] as const) {
    it(`silently reconnects to the same node before ${method}, unless it is busy`, async () => {
      const { session, said, targets, time } = startSession({}, 'vpn:9090,vpn:9091');
      const connectionsAfter = async (seconds: number) => {
        await time.advance(seconds * 1_000);
        return session[method](args, async () => targets.length);
      };
      await session.meet();
      for (let round = 0; round < 3; round++) assert.equal(await connectionsAfter(3), 1);
      assert.equal(await connectionsAfter(6), 2);
      assert.deepEqual([targets, said], [['vpn:9090', 'vpn:9090'], []]);
      assert.match(session.prompt, /^replica0@vpn:9090/);
    });
  }

  it("does not move a node's own command to another node if the reconnection fails", async () => {
    const connect = async () => {
      if (targets.length === 2) throw new QuorateError('CONNECTION_FAILED');
    };
    const { session, targets, time } = startSession({ connect }, 'vpn:9090,vpn:9091');
    await session.meet();
    await time.advance(6_000);
    await assert.rejects(
      session.askOne(args, async () => 'sent'),
      { code: 'CONNECTION_FAILED' },
    );
    assert.deepEqual(targets, ['vpn:9090', 'vpn:9090']);
  });

  it('fails over from a closed connection, unless the command changes the node', async (context) => {
    for (const [line, code] of [
      ['hints drop replica2', 3],
      ['snapshot copy', 3],
      ['hints', 0],
    ] as const) {
      let isClosed = false;
      const connect = async () => {
        if (isClosed && targets.length === 1) throw new QuorateError('CONNECTION_FAILED');
      };
      const dropHints = context.mock.fn(async () => 0);
      const { session, said, targets } = startSession(
        { connect, dropHints, listHints: async () => [] },
        'vpn:9090,vpn:9091',
      );
      assert.equal(await runLine(session, 'hints drop replica2'), 0);
      isClosed = true;
      assert.equal(await runLine(session, line), code, line);
      assert.equal(said.join().includes('meant for vpn:9090'), code === 3);
      assert.equal(dropHints.mock.callCount(), 1);
    }
  });

  it('reconnects after a long stream, and after requests that keep failing', async () => {
    const { session, targets, time } = startSession();
    await session.ask(args, () => time.advance(60_000));
    for (let round = 0; round < 4; round++) {
      await assert.rejects(session.askOne(args, () => Promise.reject(new Error('timed out'))));
      await time.advance(2_000);
    }
    assert.equal(targets.length, 3);
  });
});

it('points to the ring if a ring change has an unknown outcome', async () => {
  for (const code of ['INVALID_ARGUMENT', 'CONNECTION_FAILED'] as const) {
    const error = new QuorateError(code, { mayHaveApplied: true });
    const { session, said } = startSession({ changeRing: () => Promise.reject(error) });
    assert.equal(await runLine(session, 'ring join replica4 --commit abc'), 5);
    assert.match(said.join(), /may have been applied; check `quorate ring status`/);
    assert.doesNotMatch(said.join(), /repeat it|advice/);
  }
});

it('does not suggest that a read settles the unknown outcome of a write', async () => {
  const fail = () => Promise.reject(new QuorateError('WRITE_TIMEOUT', { mayHaveApplied: true }));
  for (const line of ['increment 7', 'transact {"steps": [{"key": 7, "delete": true}]}']) {
    const { session, said } = startSession({ call: fail, increment: fail });
    assert.equal(await runLine(session, line), 5);
    assert.match(said.join(), /may have been applied; it can also take effect later/, line);
  }
});

it('put --json keeps the spelling of numbers', async () => {
  for (const json of ['1.0', '{"a":[10.50,1e19,-0.0,1E2,7,12345678901234567891],"\\"1.0":"2.0"}']) {
    const { session, calls } = startSession();
    await runLine(session, `put k --json ${json.replaceAll(',', ', ')}`);
    assert.deepEqual(outgoingValue(calls[0]?.[2] as PlainValue), { field: 16, text: json });
  }
});

it('expire writes at the level of the console, but at least at QUORUM', async () => {
  for (const [level, consistency] of [
    ['ALL', 'ALL'],
    ['QUORUM', 'QUORUM'],
    ['ONE', 'QUORUM'],
  ]) {
    const { session, calls } = startSession();
    for (const line of [`level ${level}`, 'expire k 1s']) await runLine(session, line);
    assert.deepEqual(calls, [['expire', 'k', { consistency, ttlMs: 1_000 }]]);
  }
});

it('import refuses a level above QUORUM', async () => {
  for (const [level, line, message] of [
    ['ALL', 'import missing.csv', /an import writes at QUORUM/],
    ['ALL', 'import missing.csv --verify', /does not exist/],
    ['ONE', 'import missing.csv', /does not exist/],
  ] as const) {
    const { session, said } = startSession();
    for (const each of [`level ${level}`, line]) await runLine(session, each);
    assert.match(said.join(), message);
  }
});

it('a flag before the verb keeps its case', async () => {
  const { session, said } = startSession();
  await runLine(session, '--ttl=Soon put k v');
  assert.match(said.join(), /Soon/);
});

describe('credentials in a console', () => {
  it("are refused on a line that uses the console's connection", async () => {
    const { session, said } = startSession({}, undefined, { tlsCa: 'ca.pem', secret: 'own' });
    await runLine(session, 'put k v');
    assert.equal(said.join(), '');
    assert.equal(await runLine(session, 'put k v --secret other'), 2);
    assert.equal(await runLine(session, 'put k v --cluster-id 0123456789abcdef'), 2);
    assert.match(said.join(), /add -s HOST:PORT/);
  });

  it('are used by display', async (context) => {
    const askOne = context.mock.method(commandLineSession, 'askOne', async () => true);
    const { session } = startSession({}, undefined, { secret: 'own' });
    await runLine(session, 'display replica1');
    assert.equal(askOne.mock.calls[0]?.arguments[0]?.secret, 'own');
  });
});

describe('input that may not mean what it seems to', () => {
  it('is refused in a script and at the prompt', async () => {
    for (const line of [
      'delete old # see config',
      'delete a; get b',
      'delete a;get b',
      'delete a && get b',
      'delete a — not b',
      'delete a (keep b too)',
      'delete a < b',
      'delete my\\ key',
      'delete a |grep b',
      'delete a 2> b',
      'delete a // see b',
      'put k --from-file=k.json',
    ]) {
      const { session, said, calls } = startSession();
      assert.equal(await runLine(session, line), 2);
      assert.match(said.join(), /read as keys|is not a flag/, line);
      session.terminal = new PassThrough();
      assert.equal(await runLine(session, line), 2);
      assert.deepEqual(calls, []);
    }
  });

  it('is accepted in quotes, or where it has one meaning', async () => {
    const { session, said } = startSession();
    session.terminal = new PassThrough();
    for (const line of [
      'delete "a;" "#"',
      'delete #a',
      'put k "--stdin"',
      'put -1 -2',
      'put k --json [9007199254740992]',
    ]) {
      assert.equal(await runLine(session, line), 0);
    }
    assert.deepEqual(said, []);
  });

  for (const [line, message] of [
    ['put caf\ufffd 1', /use UTF-8/],
    ['delete --dry-run 0 1', /is ambiguous/],
    ['delete --dryRun false k', /is ambiguous/],
    ['delete --dry-run false k', /is ambiguous/],
  ] as const) {
    it(`is explained: ${line}`, async () => {
      const { session, said } = startSession();
      await runLine(session, line);
      assert.match(said.join(), message);
    });
  }
});

it('stops a conditional delete of several keys when interrupted', async () => {
  let deletes = 0;
  const deleteIf = async () => {
    deletes++;
    session.interrupt();
    return { ...absent, applied: true } as never;
  };
  const { session, said } = startSession({ deleteIf });
  await runLine(session, 'delete a b --if-present');
  assert.match(said.join(), /interrupted/);
  assert.equal(deletes, 1);
});

it('does not revive an interrupted command when the next line runs', async () => {
  let deletes = 0;
  const deleteIf = async () => {
    if (++deletes === 1) {
      session.interrupt();
      await runLine(session, 'level');
    }
    return { ...absent, applied: true } as never;
  };
  const { session } = startSession({ deleteIf });
  await runLine(session, 'delete a b --if-present');
  assert.equal(deletes, 1);
});

it('fails if a watch is interrupted before its limit', async () => {
  for (const line of ['watch job --limit 1', 'watch job']) {
    const watch = () => {
      session.interrupt();
      throw new QuorateError('CANCELLED');
    };
    const { session, said } = startSession({ watch });
    assert.equal(await runLine(session, line), line.includes('--limit') ? 1 : 0);
    assert.equal(said.join().includes('interrupted before'), line.includes('--limit'));
  }
});

it('switches to a node by name on the first line of a script', async () => {
  const { session, targets } = startSession();
  assert.equal(await runLine(session, 'use replica1'), 0);
  assert.equal(targets.at(-1), '127.0.0.1:9091');
});

it('does not read the first key as the value of a leading explain', async () => {
  const { session, calls } = startSession();
  assert.equal(await runLine(session, 'explain delete 1 2'), 0);
  assert.equal(calls.length, 2);
});
