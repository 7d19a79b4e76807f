/** Wrong outcomes that only real sockets can show. A nemesis run must find each of them. */
import type { Edit } from './mutant.ts';

export interface NemesisMutant {
  readonly name: string;
  /** They must be in modules that the main process of a node loads. */
  readonly edits: readonly Edit[];
  /** Matches a violation that the defect causes. */
  readonly violation: RegExp;
}

export const nemesisMutants: readonly NemesisMutant[] = [
  {
    name: 'executes calls that the GOAWAY of a certificate drain refuses',
    edits: [
      {
        file: 'src/server/api/request/socket-connection.js',
        find: 'this.session?.close();',
        replace: 'if (this.session?.destroyed === false) this.session.goaway();',
      },
    ],
    violation:
      /(gRPC stub|unary client).* was (applied 2|reported as not)|its put failed|its version was/,
  },
  {
    name: 'sends Retry-After for a write that may have been applied',
    edits: [
      {
        file: 'src/server/api/http/core/errors.js',
        find: 'mayHaveApplied || (status !== 429',
        replace: '(status !== 429',
      },
    ],
    violation: /HTTP client.* was (applied 2|reported as not)|its put failed|its version was/,
  },
];
