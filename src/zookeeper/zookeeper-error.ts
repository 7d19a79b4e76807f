/**
 * ZooKeeper errors, each of which says whether the change may have been applied. The client
 * library's numeric codes do not: its CONNECTION_LOSS covers both "never sent" and "possibly
 * applied".
 */

/** The defaults for an error code. */
interface CodeTraits {
  readonly mayHaveApplied: boolean;
  readonly message: string;
}

const traits = {
  NOT_CONNECTED: { mayHaveApplied: false, message: 'There is no valid session' },
  OVERLOADED: { mayHaveApplied: false, message: 'Too many calls are open' },
  CONNECTION_LOST: {
    mayHaveApplied: true,
    message: 'The connection closed before the response arrived',
  },
  TIMEOUT: { mayHaveApplied: true, message: 'The request timed out' },
  SESSION_EXPIRED: { mayHaveApplied: false, message: 'The server has ended the session' },
  NO_NODE: { mayHaveApplied: false, message: 'The znode does not exist' },
  NODE_EXISTS: { mayHaveApplied: false, message: 'The znode already exists' },
  BAD_VERSION: { mayHaveApplied: false, message: 'The znode version does not match' },
  NOT_EMPTY: { mayHaveApplied: false, message: 'The znode has children' },
  NO_AUTH: { mayHaveApplied: false, message: 'The access list does not allow this' },
  REFUSED: { mayHaveApplied: false, message: 'The server refused the call' },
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

const inconclusiveCodes: readonly ZookeeperErrorCode[] = [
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
   * @param detail appended to the message: a path, an error number or a transaction's operation.
   * @param mayHaveApplied overrides the code's default, for example after a read ruled the change
   * out.
   */
  constructor(code: ZookeeperErrorCode, detail?: string, mayHaveApplied?: boolean) {
    super(detail === undefined ? traits[code].message : `${traits[code].message} (${detail})`);
    this.code = code;
    this.mayHaveApplied = mayHaveApplied ?? traits[code].mayHaveApplied;
  }

  /** Whether a server sent this error, which proves that the session was alive. */
  get isFromServer(): boolean {
    return !inconclusiveCodes.includes(this.code);
  }

  /** Converts a numeric protocol error code. */
  static fromNumber(number: number, detail?: string): ZookeeperError {
    const code = codeOfNumber.get(number);
    const details = [code === undefined ? `code ${number}` : undefined, detail];
    const text = details.filter((part) => part !== undefined).join(', ');
    return new ZookeeperError(code ?? 'REFUSED', text === '' ? undefined : text);
  }
}
