import { callDynamically } from '../../../src/client/transport/dynamic-call.ts';

/** Calls an RPC by name, and yields each response as parsed ProtoJSON. */
export async function* callInJson(
  ...call: Parameters<typeof callDynamically>
): AsyncIterable<unknown> {
  for await (const line of callDynamically(...call)) yield JSON.parse(line);
}
