import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { parseConnectionString } from '../../../src/client/connection-string.ts';

describe('a connection string', () => {
  it('specifies seed nodes and options', () => {
    const text =
      'quorate://127.0.0.1:9090,[::1]:9091,127.0.0.1:9090?consistency=one&timeout=1.5s&connect-timeout=10s&coordinator=replica0&pipelining=off&hedging=on';
    assert.deepEqual(parseConnectionString(text), {
      seeds: { kind: 'nodes', addresses: ['127.0.0.1:9090', '[::1]:9091'] },
      options: {
        consistency: 'ONE',
        timeoutMs: 1_500,
        connectTimeoutMs: 10_000,
        coordinator: 'replica0',
        pipelining: false,
        hedging: true,
      },
    });
  });

  it('may omit the scheme', () => {
    for (const bare of ['localhost:9090', 'a:1,[::1]:2?certificate=/a.pem', 'ada:secret@a:1']) {
      assert.deepEqual(parseConnectionString(bare), parseConnectionString(`quorate://${bare}`));
    }
  });

  it('carries an API token, percent-encoded or not', () => {
    const secrets = {
      'ada@example.com:a/b+c=': 'a/b+c=',
      'ada%40example.com:a%2Fb%3F%25': 'a/b?%',
      'ada:a@b:c,d': 'a@b:c,d',
      ':100%': '100%',
    };
    for (const [credentials, secret] of Object.entries(secrets)) {
      assert.deepEqual(parseConnectionString(`quorate://${credentials}@a:1?certificate=x@y.pem`), {
        seeds: { kind: 'nodes', addresses: ['a:1'] },
        options: { secret, certificate: 'x@y.pem' },
      });
    }
  });

  it('specifies a ZooKeeper ensemble and root path', () => {
    const { seeds, options } = parseConnectionString(
      'zookeeper://zk1:2181,zk2:2181/shop?timeout=3s',
    );
    assert.deepEqual(seeds, {
      kind: 'zookeeper',
      zookeeper: {
        servers: [
          { host: 'zk1', port: 2181 },
          { host: 'zk2', port: 2181 },
        ],
        root: '/shop',
      },
    });
    assert.deepEqual(options, { timeoutMs: 3_000 });
  });

  it('is rejected with the expected syntax if malformed', () => {
    const wrong: readonly [string, RegExp][] = [
      ['localhost', /write quorate:\/\/host:port/],
      ['http://localhost:9090', /write quorate:\/\/host:port/],
      ['quorate://', /is not host:port/],
      ['quorate://localhost', /is not host:port/],
      ['quorate://a:1,b', /"b" is not host:port/],
      ['quorate://token@a:1', /write quorate:\/\/user:token@host:port/],
      ['quorate://ada:token@a', /"\[redacted\]" is not host:port/],
      ['zookeeper://a', /is not the address of a ZooKeeper/],
      ['quorate://a:1?level=one', /unknown parameter "level": use consistency, timeout/],
      ['quorate://a:1?__proto__=1', /unknown parameter "__proto__"/],
      ['quorate://a:1?consistency=most', /use ONE, TWO, THREE, QUORUM, ALL/],
      ['quorate://a:1?timeout=2', /is not a duration/],
      ['quorate://a:1?hedging=maybe', /hedging: .* is not a boolean/],
    ];
    for (const [text, message] of wrong) {
      assert.throws(() => parseConnectionString(text), { code: 'CONFIGURATION', message }, text);
    }
  });
});
