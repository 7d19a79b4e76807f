import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { parseReplicas } from '../../src/config/replicas-file.ts';

function read(header: string, row: string) {
  const warnings: string[] = [];
  const [node] = parseReplicas(`${header}\n${row}\n`, 'nodes.txt', (text) => warnings.push(text));
  return { node, warnings };
}

const zoneFirst = 'name  host  port  zone  peer-port';
const zoneLast = 'name  host  port  peer-port  zone';
const tabbed = (header: string) => header.replace(/ +/g, '\t');

describe('a blank cell in a replicas file', () => {
  it('draws a warning with the line, the reading and the remedy', () => {
    assert.deepEqual(read(zoneFirst, 'a     h     9090        7000'), {
      node: { name: 'a', host: 'h', port: 9090, zone: '7000' },
      warnings: [
        'nodes.txt:2: a blank cell makes this row ambiguous. It is read as node a with host h, port 9090, zone 7000 and no peer port. Separate its cells with commas, and leave the blank cell empty.',
      ],
    });
  });

  for (const [header, row, reading] of [
    [zoneFirst, 'a     h     9090        700', 'zone 700 and no peer port'],
    [zoneFirst, '   a     h  9090              700', 'zone 700 and no peer port'],
    [zoneFirst, 'a     h     9090              700', 'zone 700 and no peer port'],
    [zoneFirst, 'a h 9090 7000', 'zone 7000 and no peer port'],
    [zoneLast, 'a     h     9090             2 # rack', 'peer port 2 and no zone'],
    [zoneLast, 'a     h     9090             2001', 'peer port 2001 and no zone'],
    [zoneLast, 'a h 9090 2', 'peer port 2 and no zone'],
    [tabbed(zoneFirst), 'a\th\t9090\t\t70', 'zone 70 and no peer port'],
    [tabbed(zoneLast), 'a\th\t9090\t\t2001', 'peer port 2001 and no zone'],
    ['name\t\thost\tport\tzone\tpeer-port', 'a\t\th\t9090\t\t7000', 'zone 7000 and no peer port'],
    ['name\thost\tport\tpeer-port\t\tzone', 'a\th\t9090\t\t\t\t2', 'peer port 2 and no zone'],
    [
      'name\t\thost\t\tport\tpeer-port\tzone',
      'replica10\t10.0.0.100\t9090\t\t\t1',
      'peer port 1 and no zone',
    ],
    ['name host peer-port zone port', 'a    h              1    9090', 'port 1, zone 9090'],
    ['name host zone port peer-port', 'a    h         9090 7000', 'port 7000, zone 9090'],
    ['name host peer-port port zone', 'a    h              9090 2', 'port 2, peer port 9090'],
  ] as const) {
    it(`is reported in ${JSON.stringify(`${header}\n${row}`)}`, () => {
      const { warnings } = read(header, row);
      assert.equal(warnings.length, 1);
      assert.ok(warnings[0]?.includes(reading), warnings[0]);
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
    it(`is not reported in ${JSON.stringify(`${header}\n${row}`)}`, () =>
      assert.deepEqual(read(header, row).warnings, []));
  }
});
