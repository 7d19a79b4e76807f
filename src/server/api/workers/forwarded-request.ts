/**
 * A unary call on its way from a door to the engine: which method, how much time is left, by whom, and the
 * bytes of the request, which the door does not read.
 */
export interface ForwardedRequest {
  /** Its place among the methods that the engine has named to its doors. */
  readonly method: number;
  /** Infinite for clients that name no deadline. */
  readonly leftMs: number;
  /** The number of the connection. */
  readonly connection: number;
  readonly authorization: string | undefined;
  readonly message: Buffer;
}

/** Stands for calls without a deadline. */
const endless = 0xffff_ffff;
const headBytes = 11;

export function encodeCall(request: ForwardedRequest): Buffer {
  const { method, leftMs, connection, authorization = '', message } = request;
  // Headers have a character for each byte.
  const authorizationBytes = authorization.length;
  const bytes = Buffer.allocUnsafe(headBytes + authorizationBytes + message.length);
  bytes[0] = method;
  bytes.writeUInt32LE(Math.min(endless, Math.max(0, Math.ceil(leftMs))), 1);
  bytes.writeUInt32LE(connection, 5);
  bytes.writeUInt16LE(authorizationBytes, 9);
  if (authorizationBytes > 0) bytes.write(authorization, headBytes, 'latin1');
  bytes.set(message, headBytes + authorizationBytes);
  return bytes;
}

export function decodeCall(bytes: Buffer): ForwardedRequest {
  const leftMs = bytes.readUInt32LE(1);
  const messageStart = headBytes + bytes.readUInt16LE(9);
  return {
    method: bytes[0] ?? 0,
    leftMs: leftMs === endless ? Number.POSITIVE_INFINITY : leftMs,
    connection: bytes.readUInt32LE(5),
    authorization:
      messageStart === headBytes ? undefined : bytes.toString('latin1', headBytes, messageStart),
    message: bytes.subarray(messageStart),
  };
}
