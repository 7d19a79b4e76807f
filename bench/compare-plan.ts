import { BinaryWriter } from '@bufbuild/protobuf/wire';
import { ListRequest } from '../generated/quorate/v1/key_value.ts';
import { benchKey } from '../src/cli/bench/load.ts';
import { methods } from '../src/wire/methods.ts';
import { encodeRequest, outgoingRequest } from '../src/wire/outgoing-request.ts';
import { outgoingValue } from '../src/wire/value-proto.ts';
import { bareCalls, type Subject } from './load-clients.ts';
import { type Row, ratioTo } from './measure.ts';

/** Plans the comparison benchmark: its subjects, loads, requests and ratios. Does no I/O. */

export const subjectNames = [
  'echo',
  'quorate put QUORUM',
  'etcd put',
  'quorate get QUORUM',
  'etcd get',
  'quorate get ONE',
] as const;

/** Conditional writes (compare-and-set). */
const conditionalNames = ['quorate put if unchanged', 'etcd transaction'] as const;

/** Pages of {@link keysOfAll} keys with their values. */
const listNames = ['quorate list QUORUM', 'etcd range'] as const;

type PlainName = (typeof subjectNames)[number];
type ConditionalName = (typeof conditionalNames)[number];
type ListName = (typeof listNames)[number];
export type SubjectName = PlainName | ConditionalName | ListName;

export const tools = ['h2load', 'lists', 'grpc-js', 'typed client', 'conditional'] as const;

/** The load generator. */
export type Tool = (typeof tools)[number];

export type ComparePhase = {
  /** On each connection. */
  readonly inFlight: number;
  readonly keys: number;
} & (
  | { readonly tool: 'conditional'; readonly subject: ConditionalName }
  | { readonly tool: 'lists'; readonly subject: ListName }
  | { readonly tool: Exclude<Tool, 'conditional' | 'lists'>; readonly subject: PlainName }
);

export const keysOfAll = 1_000;
/** Clients that write one key or many, in total. */
const conditionalLoads = [
  { keys: 1, inFlight: 1 },
  { keys: 1, inFlight: 3 },
  { keys: 1, inFlight: 9 },
  { keys: keysOfAll, inFlight: 64 },
  { keys: keysOfAll, inFlight: 256 },
];

/** How many lists h2load has open on each connection. */
const listsInFlight = [1, 4];

/** How many calls the typed client has open; for the other tools the number is per connection. */
const typedInFlight = 1_024;

/** One round: for each number in flight and each tool, the subjects one right after the other. */
export function planCompare(
  inFlights: readonly number[],
  chosen: readonly Tool[],
): readonly ComparePhase[] {
  const unary = inFlights.flatMap((inFlight) =>
    chosen
      .filter((tool) => tool === 'h2load' || tool === 'grpc-js')
      .flatMap((tool) => {
        const keys = tool === 'h2load' ? 1 : keysOfAll;
        return subjectNames.map((subject) => ({ tool, inFlight, subject, keys }));
      }),
  );
  const ours = subjectNames.filter((subject) => subject.startsWith('quorate'));
  const typed = chosen
    .filter((tool) => tool === 'typed client')
    .flatMap((tool) =>
      ours.map((subject) => ({ tool, inFlight: typedInFlight, subject, keys: keysOfAll })),
    );
  const conditional = chosen
    .filter((tool) => tool === 'conditional')
    .flatMap((tool) =>
      conditionalLoads.flatMap((load) =>
        conditionalNames.map((subject) => ({ tool, ...load, subject })),
      ),
    );
  const lists = chosen
    .filter((tool) => tool === 'lists')
    .flatMap((tool) =>
      listsInFlight.flatMap((inFlight) =>
        listNames.map((subject) => ({ tool, inFlight, subject, keys: keysOfAll })),
      ),
    );
  return [...unary, ...lists, ...typed, ...conditional];
}

/** Where the servers are, as `host:port`. */
export interface Addresses {
  readonly echo: string;
  readonly quorate: readonly string[];
  /** The leader. */
  readonly etcd: string;
}

export const valueBytes = 100;
/** The key of single-key loads. The coordinator (the first node) is one of its replicas. */
const keyOfAll = benchKey(0);

const quorateCalls = {
  'quorate put QUORUM': { action: 'put', level: 'QUORUM' },
  'quorate get QUORUM': { action: 'get', level: 'QUORUM' },
  'quorate get ONE': { action: 'get', level: 'ONE' },
} as const;

/** What the load threads call: one node with unary calls, or all nodes with the typed client. */
export function subjectOf(
  name: Exclude<SubjectName, ListName>,
  addresses: Addresses,
  path: 'unary' | 'pipelined',
): Subject {
  if (name === 'echo') return { kind: name, address: addresses.echo, valueBytes };
  if (name === 'etcd put' || name === 'etcd get') {
    return { kind: name, address: addresses.etcd, valueBytes };
  }
  if (name === 'quorate put if unchanged' || name === 'etcd transaction') {
    const server = name === 'etcd transaction' ? 'etcd' : 'quorate';
    const nodes = server === 'etcd' ? [addresses.etcd] : addresses.quorate;
    return { kind: 'conditional', server, addresses: nodes, valueBytes };
  }
  const { action, level } = quorateCalls[name];
  const nodes = path === 'unary' ? addresses.quorate.slice(0, 1) : addresses.quorate;
  const actions = [{ action, part: 1 }];
  return { kind: 'cluster', addresses: nodes, path, level, actions, valueBytes };
}

/** What h2load calls: one method, always with the same request. */
export function wireCallOf(name: PlainName | ListName, addresses: Addresses) {
  if (name === 'quorate list QUORUM') {
    const message = ListRequest.encode(ListRequest.fromPartial({ limit: keysOfAll })).finish();
    return { address: addresses.quorate[0] ?? '', path: methods.list.path, message };
  }
  if (name === 'etcd range') {
    return { address: addresses.etcd, path: bareCalls['etcd get'].path, message: allOfEtcd };
  }
  if (name === 'echo' || name === 'etcd put' || name === 'etcd get') {
    const address = name === 'echo' ? addresses.echo : addresses.etcd;
    const { path, encode } = bareCalls[name];
    return { address, path, message: encode(keyOfAll, valueBytes) };
  }
  const { action, level } = quorateCalls[name];
  const value = action === 'get' ? undefined : outgoingValue({ kind: 'text', text: valueOfAll });
  const request = outgoingRequest(action, keyOfAll, value, level, {});
  const address = addresses.quorate[0] ?? '';
  return { address, path: methods[action].path, message: encodeRequest(request) };
}

/** A RangeRequest from key = \\0 to range_end = \\0, which means all keys, with a limit = 3. */
const allOfEtcd = new BinaryWriter()
  .uint32(10)
  .bytes(Buffer.alloc(1))
  .uint32(18)
  .bytes(Buffer.alloc(1))
  .uint32(24)
  .int64(keysOfAll)
  .finish();

const valueOfAll = 'v'.repeat(valueBytes);

/** The minimum size of a successful response, including its gRPC frame. */
export function answerBytesMin(name: PlainName | ListName): number {
  if (name === 'quorate list QUORUM' || name === 'etcd range') return keysOfAll * valueBytes;
  return name === 'echo' || name.includes('get') ? valueBytes : 6;
}

export interface CompareRatio {
  readonly tool: Tool;
  readonly inFlight: number;
  readonly subject: SubjectName;
  readonly keys: number;
  /** The baseline subject. See {@link ratiosOf} for how its row is selected. */
  readonly yardstick: string;
  /** The median of the ratios within each round; `undefined` if one side was not measured. */
  readonly ratio: number | undefined;
}

const yardsticks: Readonly<Partial<Record<SubjectName, SubjectName>>> = {
  'quorate put QUORUM': 'etcd put',
  'quorate get QUORUM': 'etcd get',
  'quorate get ONE': 'echo',
  'quorate put if unchanged': 'etcd transaction',
  'quorate list QUORUM': 'etcd range',
};

/**
 * Compares each Quorate subject with its baseline under the same tool and concurrency. The typed
 * client has no counterpart, so it is compared with the baseline's last row.
 */
export function ratiosOf(rows: readonly Row<ComparePhase>[]): readonly CompareRatio[] {
  return rows.flatMap((row) => {
    const { tool, inFlight, subject, keys } = row.phase;
    const yardstick = yardsticks[subject];
    if (yardstick === undefined) return [];
    const others = rows.filter(
      ({ phase }) =>
        phase.subject === yardstick &&
        (tool === 'typed client' ||
          (phase.tool === tool && phase.inFlight === inFlight && phase.keys === keys)),
    );
    // Use the highest concurrency, preferring h2load if it is installed.
    const other = others.findLast(({ phase }) => phase.tool === 'h2load') ?? others.at(-1);
    const from =
      other && other.phase.tool !== tool ? ` (${other.phase.tool}, ${other.phase.inFlight})` : '';
    return [
      {
        tool,
        inFlight,
        subject,
        keys,
        yardstick: `${yardstick}${from}`,
        ratio: ratioTo(row, other),
      },
    ];
  });
}
