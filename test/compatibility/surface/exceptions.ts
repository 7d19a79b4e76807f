/** Accepted differences between the working tree and the public surface of the latest release. */
interface Exception {
  readonly reason: string;
  /** The reported differences that it covers. */
  readonly matches: readonly RegExp[];
}

export const exceptions: readonly Exception[] = [
  {
    reason: 'Lists and watches are disposable, and views have mirrors. Fakes must follow.',
    matches: [
      /^type \S+ KeyView narrowed (itself|list|watch)$/,
      /^type \S+ QuorateClient extended view\.mirror$/,
    ],
  },
  {
    reason:
      'Adapters take an unchanged QuorateClient, and no object with only some of its methods.',
    matches: [
      /^type \S+ (sessionStore|rateLimitStore|keyvStore|unstorageDriver) changed itself$/,
      /^type \S+ (migrateKeyvKeys|runCoordinator) changed itself$/,
    ],
  },
  {
    reason: 'The client has transactions. A fake of the whole client must follow.',
    matches: [/^type \S+ (QuorateClient|TestCluster) extended connect\.transact(ion)?$/],
  },
  {
    reason: 'A node reports this field only while it is short of CPU, as it was for the record.',
    matches: [/^outage "status" \S+\.eventLoopDelayMs /],
  },
  {
    reason: 'Each of these scripts is a subcommand of `bench` or `test:release`, or was removed.',
    matches: [/^package scripts (bench:[a-z-]+|soak|test:deploy|test:examples)$/],
  },
];
