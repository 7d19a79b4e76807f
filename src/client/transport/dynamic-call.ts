import { QuorateError } from '../../base/quorate-error.ts';
import { type JsonMethod, jsonMethods } from '../../wire/json-methods.ts';
import { Channel } from './channel.ts';
import type { Credentials } from './credentials.ts';

/** Calls by name, with requests and answers in JSON. */
export interface DynamicCallOptions extends Credentials {
  /** The node, as `host:port`. */
  readonly target: string;
  readonly timeoutMs: number;
}

/** The methods that can be called, as `package.Service/Method`. */
export function dynamicMethods(): readonly string[] {
  return jsonMethods().map(({ name }) => name);
}

/**
 * Makes a call and gives its answers as JSON: one, or as many as the stream has.
 *
 * @param name one of {@link dynamicMethods}; the package may be left out.
 * @throws QuorateError CONFIGURATION before the call is made; else what the node said.
 */
export async function* callDynamically(
  name: string,
  request: unknown,
  { target, timeoutMs, ...credentials }: DynamicCallOptions,
): AsyncIterable<unknown> {
  const method = methodNamed(name);
  const message = method.requestSerialize(request);
  const call = { ...method, requestSerialize: (bytes: Buffer) => bytes };
  const channel = new Channel(target, credentials);
  try {
    await channel.connect(timeoutMs);
    if (method.responseStream) yield* channel.stream(call, message, { timeoutMs });
    else yield await channel.call(call, message, timeoutMs);
  } finally {
    channel.close();
  }
}

function methodNamed(name: string): JsonMethod {
  const known = jsonMethods();
  const [method, ...others] = known.filter(
    (each) => each.name === name || each.name.endsWith(`.${name}`),
  );
  if (method !== undefined && others.length === 0) return method;
  const names = known.map((each) => each.name).join(', ');
  throw new QuorateError(
    'CONFIGURATION',
    { name },
    `there is no call "${name}": use one of ${names}`,
  );
}
