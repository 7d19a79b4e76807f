import { Status } from '../../../../../generated/google/rpc/status.ts';
import type { QuorateError } from '../../../../base/quorate-error.ts';
import { errorToWire } from '../../../../wire/error-status.ts';

/**
 * An error in the Connect protocol: an HTTP status and a JSON body with the same details as in
 * gRPC. Connect clients ignore the extra members that `errors.ts` adds.
 */
export interface ConnectError {
  readonly status: number;
  readonly body: {
    /** The name of the gRPC status. */
    readonly code: string;
    readonly message: string;
    readonly details: readonly ConnectDetail[];
  };
}

interface ConnectDetail {
  readonly type: string;
  /** Base64 without padding. */
  readonly value: string;
}

export function errorToConnect(error: QuorateError): ConnectError {
  const { code: number, message, details: encoded } = errorToWire(error);
  const [code, status] = codes[number] ?? unknownCode;
  const details = Status.decode(encoded).details.map(({ typeUrl, value }) => ({
    type: typeUrl.slice(typeUrl.lastIndexOf('/') + 1),
    value: value.toString('base64').replace(/=+$/, ''),
  }));
  return { status, body: { code, message, details } };
}

const unknownCode = ['unknown', 500] as const;

/** Connect code and HTTP status by gRPC status number. */
const codes: Readonly<Record<number, readonly [code: string, status: number]>> = {
  1: ['canceled', 499],
  3: ['invalid_argument', 400],
  4: ['deadline_exceeded', 504],
  5: ['not_found', 404],
  6: ['already_exists', 409],
  7: ['permission_denied', 403],
  8: ['resource_exhausted', 429],
  9: ['failed_precondition', 400],
  10: ['aborted', 409],
  11: ['out_of_range', 400],
  12: ['unimplemented', 501],
  13: ['internal', 500],
  14: ['unavailable', 503],
  15: ['data_loss', 500],
  16: ['unauthenticated', 401],
};
