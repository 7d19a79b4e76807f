/** Accepted differences between the working tree and the public surface of a release. */
interface Exception {
  /** All by default. */
  readonly releases?: readonly string[];
  readonly reason: string;
  /** The reported differences that it covers; empty if only the meaning of an input changed. */
  readonly matches: readonly RegExp[];
}

/** An input that the two releases interpret differently keeps the meaning it has in f59b9b3. */
function conflict(reason: string, ...matches: RegExp[]): Exception {
  return { releases: ['6d6c023'], reason, matches };
}

const conflicts: readonly Exception[] = [
  conflict('A number key is its decimal text, not one byte.'),
  conflict('On the command line, text:x is the literal key "text:x".'),
  conflict('Listed entries carry textKey "7" instead of key 7.'),
  conflict('A new cluster uses the hash partitioner by default.'),
  conflict('client.get returns JSON and bytes instead of throwing.'),
  conflict(
    'An implementation of KeyView needs more than the original four methods.',
    /^type \.\/client KeyView narrowed (itself|clear|delete|getMany|list|put|update|watch)$/,
    /^type \.\/client QuorateClient extended view\.(clear|getMany|list|update|watch)$/,
  ),
  conflict('import -o raw has an additional second column.'),
  conflict(
    'Without a flag of the full benchmark, bench measures a running cluster and prints a shorter report.',
    /^output "bench --seconds[^"]*" \$/,
  ),
  conflict('get 7 --explain false also reads the key "false".'),
  conflict('For invalid JSON, details.field is "value" instead of "json".'),
];

export const exceptions: readonly Exception[] = [
  ...conflicts,
  {
    releases: ['6d6c023', 'f59b9b3', 'fbc268d', '93f88da', '3aac759', '384deb6'],
    reason: 'QuorateClient has private fields, so no program can implement it.',
    matches: [/^type \S+ (QuorateClient|TestCluster) extended connect\.\w+$/],
  },
  {
    releases: ['6d6c023', 'f59b9b3', 'fbc268d'],
    reason: 'Programs for 0.3.0 rely on view returning ExpiringKeyView; see docs/upgrading.md.',
    matches: [/^type \S+ QuorateClient extended view\.(exists|expire|ttl)$/],
  },
  {
    reason: 'This metric has samples only while a libuv request is pending during the scrape.',
    matches: [/^metric nodejs_active_requests label type$/],
  },
  {
    releases: ['f59b9b3'],
    reason: 'Programs for 0.2.0 rely on these methods of the adapters.',
    matches: [
      /^type \S+ sessionStore extended (all|clear|length)$/,
      /^type \S+ rateLimitStore extended (get|resetAll)$/,
      /^type \S+ keyvStore extended on$/,
    ],
  },
  {
    releases: ['6d6c023'],
    reason: 'Field numbers that were reserved for request_id now hold it.',
    matches: [
      /^proto .* reserved range "(\[9\]" on message "PutRequest|\[5\]" on message "DeleteRequest)"/,
    ],
  },
  {
    releases: ['6d6c023'],
    reason: 'Adding go_package does not affect the wire format.',
    matches: [/^proto File option "go_package" changed from "" /],
  },
  {
    releases: ['6d6c023'],
    reason: 'Hello belongs to the peer protocol, which is compatible from f59b9b3 on.',
    matches: [/^proto .* "is_rebuilt" on message "Hello" was deleted/],
  },
  {
    releases: ['6d6c023'],
    reason: '--version is accepted only in place of a command.',
    matches: [/^flag \w+ --version$/],
  },
  {
    releases: ['6d6c023', 'f59b9b3'],
    reason: 'The prepare hook, which npm also runs before packing, replaces prepack.',
    matches: [/^package scripts prepack$/],
  },
];
