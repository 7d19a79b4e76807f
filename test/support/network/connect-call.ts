import { ErrorInfo } from '../../../generated/google/rpc/error_details.ts';
import { envelope, headBytes } from '../../../src/server/api/request/envelopes.ts';

/** The last envelope of a Connect stream has this flag. */
const endOfStreamFlag = 2;

/** Calls a server-streaming method over Connect. @returns the metadata of its error, if it fails. */
export async function connectStreamError(url: string, request: unknown) {
  const response = await fetch(url, {
    method: 'POST',
    headers: { 'content-type': 'application/connect+json' },
    body: envelope(Buffer.from(JSON.stringify(request))),
  });
  let rest = Buffer.from(await response.arrayBuffer());
  while (rest[0] !== endOfStreamFlag) rest = rest.subarray(headBytes + rest.readUInt32BE(1));
  const { error } = JSON.parse(rest.subarray(headBytes).toString());
  return error && ErrorInfo.decode(Buffer.from(error.details[0].value, 'base64')).metadata;
}
