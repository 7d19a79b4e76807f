import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../src/base/quorate-error.ts';
import { parseReplicas } from '../../../src/config/replicas-file.ts';
import { peerPortOf } from '../../../src/model/node-address.ts';

/** The error message for an invalid file. */
function refusal(text: string): string {
  try {
    parseReplicas(text, 'nodes.txt');
  } catch (error: unknown) {
    assert.ok(error instanceof QuorateError);
    assert.equal(error.code, 'CONFIGURATION');
    return error.message;
  }
  assert.fail('it was accepted');
}

describe('the replicas file', () => {
  it('reads name, host and port of each line, in order', () => {
    assert.deepEqual(parseReplicas('b host-1 2\na 10.0.0.1 55535\n', 'nodes.txt'), [
      { name: 'b', host: 'host-1', port: 2 },
      { name: 'a', host: '10.0.0.1', port: 55_535 },
    ]);
  });

  it('defaults the peer port to the client port plus 10,000', () => {
    const replicas = parseReplicas('a host 1\nb host 65535 7 # high', 'nodes.txt');
    assert.deepEqual(replicas.map(peerPortOf), [10_001, 7]);
  });

  it('skips blank lines and comments, and accepts tabs and CRLF', () => {
    const text = '# nodes\r\n\r\na\thost  1 # the first\r\n  b host 2  ';
    assert.deepEqual(
      parseReplicas(text, 'nodes.txt').map(({ name, port }) => [name, port]),
      [
        ['a', 1],
        ['b', 2],
      ],
    );
  });

  it('takes IPv6 addresses, with brackets or without', () => {
    const hosts = parseReplicas('a ::1 1\nb [fe80::1] 1', 'nodes.txt').map(({ host }) => host);
    assert.deepEqual(hosts, ['::1', 'fe80::1']);
  });

  for (const text of [
    'replica0 h:1',
    'h:1',
    'replica0, h, 1',
    'name host port\nreplica0 h 1',
    'Node name,Address\nreplica0,h:1',
    'sep=;\nHost;Port;Name;\n"h";"1";"replica0";\n;;;',
    'Production cluster;;\nSaved;2027-01-04;\n\nName;Host;Port\nreplica0;h;1',
    'Production cluster 2027\nname,host,port\nreplica0,h,1',
    'Nodes;January;2027\nname;host;port\nreplica0;h;1',
    'Our nodes\nname host port\nreplica0 h 1',
    'Name;Host;Port;Remarks\nreplica0;h;1;"rack 4, left; top"',
    'name,host,port,notes\nreplica0,h,1,"racks 4, 5"',
    'Name,Address,Notes\nreplica0,h:1,new',
    'Name\tHost\tPort\tPeer-port\tZone\tComment\nreplica0\th\t1\t\t\track 4',
    'Name;Host;Port;Remarks\nreplica0;h;1',
  ]) {
    it(`reads ${JSON.stringify(text)} like the plain form`, () => {
      assert.deepEqual(parseReplicas(text, 'nodes.txt'), [
        { name: 'replica0', host: 'h', port: 1 },
      ]);
    });
  }

  const wrong: readonly (readonly [string, string, RegExp])[] = [
    ['an empty file', '# nothing\n', /^nodes\.txt:1: no nodes are listed/],
    ['a line of two words', 'a host 1\nb host\n', /^nodes\.txt:2: "b host" is not/],
    ['a line of five words', 'a host 1 2 3', /^nodes\.txt:1: "a host 1 2 3" is not/],
    ['a port for peers of 0', 'a host 1 0', /^nodes\.txt:1: "0" is not a port/],
    [
      'a high port whose derived peer port is taken',
      'a host 35536\nb host 55536',
      /^nodes\.txt:2: the address host:45536 is already used on line 1/,
    ],
    [
      'a port for peers that is taken',
      'a host 1\nb host 10001',
      /^nodes\.txt:2: the address host:10001 is already used on line 1/,
    ],
    ['an empty cell', 'a,host,,2', /^nodes\.txt:1: /],
    ['a long line, quoting only its start', 'x'.repeat(100_000), /^nodes\.txt:1: "x{80}…"/],
    ['an unknown column', 'name,host,port,rack\na,h,1,2', /:1: unknown column "rack"/],
    ['remarks between spaces', 'name host port notes\na h 1 x', /:1: .* start remarks with #/],
    ['a remark that may be a port', 'name,host,port,notes\na,h,1,2', /:2: .* may be a peer port/],
    ['a title that may be a node', 'Production nodes 2027\na h 9090', /:1: .* a title or a node/],
    ['a zone after a remark', 'name,host,port,notes\na,h,1,x,zone=a', /:2: .* or a zone/],
    ['a port after a remark', 'name,host,port,notes\na,h,1,,19091', /:2: .* may be a peer port/],
    ['a title with commas', 'Production,nodes,2027\na,h,9090', /:1: .* a title or a node/],
    ['a title with tabs', 'Production\tnodes\t2027\na\th\t9090', /:1: .* a title or a node/],
    ['a footer that may be a node', 'a h 9090\nUpdated May 2027', /:2: .* a title or a node/],
    ['a node above the header', 'a h 1\nname host port\nb h 2', /:1: .* a title or a node/],
    [
      'a node on port 2027 above the header',
      'a h.example 2027\nname host port\nb h 2',
      /a title or a node/,
    ],
    [
      'a node above a header, if ports look like years',
      'a h 2050\nname host port\nb h 2051',
      /a title or a node/,
    ],
    ['a padded node above the header', 'a h 9090,,\nname,host,port\nb,h,2', /a title or a node/],
    ['a peer port without a port', 'name,host,peer-port\na,h,9190', /:2: .* needs the columns/],
    ['a blank first cell', 'zone\tname\taddress\n\ta\th:9090', /:2: the zone may be blank/],
    ['a port of 0', 'a host 0', /^nodes\.txt:1: "0" is not a port/],
    ['a port above 65535', 'a host 65536', /is not a port/],
    ['a port that is no number', 'a host 1x', /is not a port/],
    ['a name with a slash', 'a/b host 1', /is not a valid node name/],
    ['a name of 64 characters', `${'a'.repeat(64)} host 1`, /is not a valid node name/],
    ['a port in place of the host', '10.0.0.1,9090,9190', /not a valid host/],
    ['a peer port without a name', 'host,port,peer-port\n10.0.0.1,9090,9190', /needs the columns/],
    ['a mistyped node above the header', 'a h 9090x\nname host port\nb h 2', /a title or a node/],
    [
      'aligned tabs before a remark',
      'name\thost\tport\tzone\tnotes\na\th\t9090\t\tz0',
      /the remark may be/,
    ],
    ['a host with a port in it', 'a host:9090 9090', /is not a valid host/],
    ['a name twice', 'a host 1\n\na host 2', /^nodes\.txt:3: the name a is already used on line 1/],
    [
      'an address twice',
      'a HOST 1\nb host 1',
      /^nodes\.txt:2: the address host:1 is already used on line 1/,
    ],
  ];
  for (const [what, text, expectedMessage] of wrong) {
    it(`refuses ${what}`, () => assert.match(refusal(text), expectedMessage));
  }

  it('reads nodes with plain host names and low ports', () => {
    for (const text of [
      'a alpha 2027\nb beta 2028',
      'a alpha 2027\nb alpha 9090',
      'name,host,port\na,alpha,443\nb,beta,9090',
      'a alpha 443\nb 10.0.0.2 443\n',
      'a localhost 2027\nb beta 9090',
      'a alpha:2027\nb beta 9090',
    ])
      assert.equal(parseReplicas(text, 'nodes.txt').length, 2, text);
  });

  it('accepts at most 256 nodes', () => {
    const lines = Array.from({ length: 257 }, (_, index) => `n${index} host ${index + 1}`);
    assert.equal(parseReplicas(lines.slice(0, 256).join('\n'), 'nodes.txt').length, 256);
    assert.match(refusal(lines.join('\n')), /^nodes\.txt:257: there are more than 256 nodes/);
  });

  it('ships with four nodes on localhost', () => {
    const path = new URL('../../../../replicas.txt', import.meta.url);
    assert.deepEqual(
      parseReplicas(readFileSync(path, 'utf8'), 'replicas.txt'),
      [0, 1, 2, 3].map((index) => ({
        name: `replica${index}`,
        host: '127.0.0.1',
        port: 9090 + index,
      })),
    );
  });
});

describe('a row of a replicas file with a header', () => {
  for (const text of [
    'host,name,port,peer-port\nh,a,1,',
    'host;name;port;peer-port;zone\n"h";"a";"1";"";""',
    'host name port peer-port\nh a 1',
    'host,name,peer-port,port\nh,a,,1',
    'host\tname\tpeer-port\tport\nh\ta\t\t1',
    'peer-port,port,host,name\n,1,h,a',
    'host,name,port,peer-port\na,h:1',
    'name\tzone\taddress\na\t\th:1',
  ]) {
    it(`may lack its peer port in ${JSON.stringify(text)}`, () =>
      assert.deepEqual(parseReplicas(text, 'nodes.txt'), [{ name: 'a', host: 'h', port: 1 }]));
  }

  it('keeps its zone after an empty peer port between tabs', () => {
    const text = 'host\tname\tport\tpeer-port\tzone\nh\ta\t1\t\t2';
    assert.deepEqual(parseReplicas(text, 'nodes.txt'), [
      { name: 'a', host: 'h', port: 1, zone: '2' },
    ]);
  });

  it('may add a peer port that the header lacks', () => {
    assert.deepEqual(parseReplicas('host name port\nh a 1 2', 'nodes.txt'), [
      { name: 'a', host: 'h', port: 1, peerPort: 2 },
    ]);
  });

  it('may split the host:port column of its header', () => {
    assert.deepEqual(parseReplicas('name host:port peer-port\na h 1 2', 'nodes.txt'), [
      { name: 'a', host: 'h', port: 1, peerPort: 2 },
    ]);
  });

  it('keeps its ports after an empty zone or an aligning tab', () => {
    for (const text of [
      'host\tname\tzone\tport\tpeer-port\nh\ta\t\t9090\t19095',
      'name\thost\tclient-port\tpeer-port\tzone\na\th\t9090\t\t19095',
    ])
      assert.deepEqual(parseReplicas(text, 'nodes.txt'), [
        { name: 'a', host: 'h', port: 9090, peerPort: 19095 },
      ]);
  });

  it('has no empty cell between tabs if the header is aligned with tabs too', () => {
    const text = 'name\t\tzone\thost\tport\tpeer-port\na\t\teu\th\t1';
    assert.deepEqual(parseReplicas(text, 'nodes.txt'), [
      { name: 'a', host: 'h', port: 1, zone: 'eu' },
    ]);
  });

  it('keeps its zone after a tab that aligns a short cell', () => {
    for (const text of [
      'node-name\tzone\thostname\tport\tpeer-port\na\t\teu\th\t1',
      'name\thost\tclient-port\tzone\tpeer-port\na\th\t1\t\teu',
      'name\thost\tport\tpeer-port\tzone\na\t\th:1\t\tzone=eu',
    ])
      assert.deepEqual(parseReplicas(text, 'nodes.txt'), [
        { name: 'a', host: 'h', port: 1, zone: 'eu' },
      ]);
  });

  for (const host of ['10.0.0.1', 'localhost', 'a.example.com']) {
    it(`has ${host} as its host only in the order of the header`, () => {
      const header = 'host,name,port,peer-port\n';
      assert.deepEqual(parseReplicas(`${header}${host} a 1`, 'nodes.txt'), [
        { name: 'a', host, port: 1 },
      ]);
      assert.match(refusal(`${header}a ${host} 1`), /:2: .* does not seem to follow the header/);
    });
  }

  it('is never read in another order than that of the header', () => {
    assert.match(refusal('name,host,peer-port,port\na,h,1,'), /^nodes\.txt:2: /);
    assert.match(refusal('name port host\na h 1 2'), /^nodes\.txt:2: "h" is not a port/);
  });
});
