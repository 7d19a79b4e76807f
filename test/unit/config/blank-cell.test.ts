import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { parseReplicas } from '../../../src/config/replicas-file.ts';

const read = (header: string, row: string) => parseReplicas(`${header}\n${row}\n`, 'nodes.txt');

const zoneFirst = 'name  host  port  zone  peer-port';
const zoneLast = 'name  host  port  peer-port  zone';
const tabbed = (header: string) => header.replace(/ +/g, '\t');

describe('a blank cell in a replicas file', () => {
  it('is read as meant between commas', () => {
    const node = { name: 'a', host: 'h', port: 9090 };
    assert.deepEqual(read(zoneFirst, 'a,h,9090,,7000'), [{ ...node, peerPort: 7000 }]);
    assert.deepEqual(read(zoneFirst, 'a,h,9090,7000,'), [{ ...node, zone: '7000' }]);
    assert.deepEqual(read(zoneLast, 'a,h,9090,,2'), [{ ...node, zone: '2' }]);
  });

  for (const [header, row, optional] of [
    [zoneFirst, 'a     h     9090        700', { peerPort: 700 }],
    [zoneFirst, 'a     h     9090              700', { peerPort: 700 }],
    [zoneLast, 'a     h     9090             2 # rack', { zone: '2' }],
    [zoneLast, 'a     h     9090             2001', { zone: '2001' }],
    ['peer-port host port zone name', 'h 9090 eu a', { zone: 'eu' }],
    ['name host peer-port zone port', 'a    h              1    9090', { zone: '1' }],
    ['name host zone port peer-port', 'a    h         9090 7000', { peerPort: 7000 }],
    ['name host peer-port port zone', 'a    h              9090 2', { zone: '2' }],
    ['zone host peer-port port name', 'h 9190 9090 a', { peerPort: 9190 }],
    [zoneLast, 'a     h     9090             b', { zone: 'b' }],
    [zoneFirst, '   a     h  9090              700', { peerPort: 700 }],
    [zoneLast, 'a h 9090 b', { zone: 'b' }],
  ] as const) {
    it(`is found in ${JSON.stringify(`${header}\n${row}`)}`, () =>
      assert.deepEqual(read(header, row), [{ name: 'a', host: 'h', port: 9090, ...optional }]));
  }

  for (const [header, row] of [
    [zoneFirst, 'a h 9090 7000'],
    [zoneLast, 'a h 9090 2'],
    [zoneLast, 'a h 9090 19O90'],
    [zoneLast, 'a h 9090 9O90'],
    [zoneLast, 'a h 9090 90OO'],
    [zoneLast, 'a     h     9090  19O90'],
    [tabbed(zoneFirst), 'a\th\t9090\t\t70'],
    [tabbed(zoneFirst), 'a\th\t9090\t\t1'],
    ['name host peer-port port zone', 'a h 9090 1'],
    [tabbed(zoneLast), 'a\th\t9090\t\t2001'],
    ['name\t\thost\tport\tzone\tpeer-port', 'a\t\th\t9090\t\t7000'],
    ['name\thost\tport\tpeer-port\t\tzone', 'a\th\t9090\t\t\t\t2'],
    ['name\t\thost\t\tport\tpeer-port\tzone', 'replica10\t10.0.0.100\t9090\t\t\t1'],
  ] as const) {
    it(`is refused in ${JSON.stringify(`${header}\n${row}`)}`, () => {
      assert.throws(() => read(header, row), /nodes\.txt:2: .* may be blank\. .* with commas/);
    });
  }

  for (const [header, row] of [
    [zoneFirst, 'a     h     9090'],
    [zoneFirst, 'a     h     9090  1     7000'],
    [zoneFirst, 'a     h     9090  2001'],
    [zoneFirst, 'a     h     9090        eu'],
    [zoneFirst, 'a     h     9090  ""    7000'],
    [zoneFirst, 'a h 9090 1'],
    [zoneFirst, 'a h 9090 zone=2001'],
    [zoneFirst, 'a, h, 9090, 2001'],
    [zoneFirst, 'a,h,9090,,7000'],
    [zoneLast, 'a     h     9090  70'],
    [zoneLast, 'a h 9090 7000'],
    [zoneLast, 'a,h,9090,,2'],
    [tabbed(zoneFirst), 'a\th\t9090\t\t7000'],
    [tabbed(zoneFirst), 'a\th\t9090\t2001\t'],
    [tabbed(zoneLast), 'a\th\t9090\t\t2'],
    ['name\thost\tclient-port\tpeer-port\tzone', 'a\th\t9090\t\t7000'],
    ['name host port zone', 'a h 9090 2001'],
    ['name host port peer-port', 'a h 9090 2'],
    ['', 'a h 9090 2'],
  ] as const) {
    it(`is accepted in ${JSON.stringify(`${header}\n${row}`)}`, () =>
      assert.equal(read(header, row).length, 1));
  }
});
