/** A unary call that a worker forwards to the engine, with its message still encoded. */
export interface ForwardedRequest {
  /** Index into the paths sent to the worker at startup. */
  readonly method: number;
  /** Time until the deadline; infinite if there is none. */
  readonly leftMs: number;
  /** The connection id. */
  readonly connection: number;
  readonly authorization: string | undefined;
  readonly message: Buffer;
}

const noDeadline = 0xffff_ffff;
const headBytes = 11;

export function encodeCall(request: ForwardedRequest): Buffer {
  const { method, leftMs, connection, authorization = '', message } = request;
  // Node decodes headers as Latin-1: one character per byte.
  const authorizationBytes = authorization.length;
  const bytes = Buffer.allocUnsafe(headBytes + authorizationBytes + message.length);
  bytes[0] = method;
  bytes.writeUInt32LE(Math.min(noDeadline, Math.max(0, Math.ceil(leftMs))), 1);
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
    leftMs: leftMs === noDeadline ? Number.POSITIVE_INFINITY : leftMs,
    connection: bytes.readUInt32LE(5),
    authorization:
      messageStart === headBytes ? undefined : bytes.toString('latin1', headBytes, messageStart),
    message: bytes.subarray(messageStart),
  };
}
