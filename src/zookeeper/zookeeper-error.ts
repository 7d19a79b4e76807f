/**
 * Why a call to ZooKeeper failed: a few codes, each of which says whether the change may have been
 * applied. The client's own errors are numbers, it throws on those that it does not know, and its
 * CONNECTION_LOSS may mean both "never sent" and "perhaps done".
 */

/** What a code means by default. */
interface CodeTraits {
  readonly mayHaveApplied: boolean;
  readonly sentence: string;
}

const traits = {
  NOT_CONNECTED: { mayHaveApplied: false, sentence: 'There is no valid session' },
  OVERLOADED: { mayHaveApplied: false, sentence: 'Too many calls are open' },
  CONNECTION_LOST: { mayHaveApplied: true, sentence: 'The connection ended before the answer' },
  TIMEOUT: { mayHaveApplied: true, sentence: 'The answer did not come in time' },
  SESSION_EXPIRED: { mayHaveApplied: false, sentence: 'The server has ended the session' },
  NO_NODE: { mayHaveApplied: false, sentence: 'The znode does not exist' },
  NODE_EXISTS: { mayHaveApplied: false, sentence: 'The znode exists already' },
  BAD_VERSION: { mayHaveApplied: false, sentence: 'The znode has another version' },
  NOT_EMPTY: { mayHaveApplied: false, sentence: 'The znode has children' },
  NO_AUTH: { mayHaveApplied: false, sentence: 'The access list does not allow this' },
  REFUSED: { mayHaveApplied: false, sentence: 'The server refused the call' },
} as const satisfies Record<string, CodeTraits>;

export type ZookeeperErrorCode = keyof typeof traits;

/** The codes of the protocol; all others become REFUSED. */
const codeOfNumber: ReadonlyMap<number, ZookeeperErrorCode> = new Map([
  [-4, 'CONNECTION_LOST'],
  [-7, 'TIMEOUT'],
  [-101, 'NO_NODE'],
  [-102, 'NO_AUTH'],
  [-103, 'BAD_VERSION'],
  [-110, 'NODE_EXISTS'],
  [-111, 'NOT_EMPTY'],
  [-112, 'SESSION_EXPIRED'],
  [-115, 'NO_AUTH'],
]);

const notAnswers: readonly ZookeeperErrorCode[] = [
  'NOT_CONNECTED',
  'OVERLOADED',
  'CONNECTION_LOST',
  'TIMEOUT',
  'SESSION_EXPIRED',
];

export class ZookeeperError extends Error {
  override readonly name = 'ZookeeperError';
  readonly code: ZookeeperErrorCode;
  /** Whether a change that failed with this error may be visible, now or later. */
  readonly mayHaveApplied: boolean;

  /**
   * @param detail for people: a path, the server's error number, or an operation of a transaction.
   * @param mayHaveApplied by default as the code says; false if a later read has ruled it out.
   */
  constructor(code: ZookeeperErrorCode, detail?: string, mayHaveApplied?: boolean) {
    super(detail === undefined ? traits[code].sentence : `${traits[code].sentence} (${detail})`);
    this.code = code;
    this.mayHaveApplied = mayHaveApplied ?? traits[code].mayHaveApplied;
  }

  /** Whether a server sent this error, which proves that the session was alive. */
  get isAnswer(): boolean {
    return !notAnswers.includes(this.code);
  }

  /** Converts what the client passes to a callback. */
  static fromNumber(number: number, detail?: string): ZookeeperError {
    const code = codeOfNumber.get(number);
    const details = [code === undefined ? `code ${number}` : undefined, detail];
    const text = details.filter((part) => part !== undefined).join(', ');
    return new ZookeeperError(code ?? 'REFUSED', text === '' ? undefined : text);
  }
}
