import { readFileSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import {
  Consistency_Level,
  credentials,
  DeleteRequest,
  type DeleteResponse,
  ErrorInfo,
  GetRequest,
  type GetResponse,
  IncrementRequest,
  type IncrementResponse,
  KeyValueServiceClient,
  PutRequest,
  type PutResponse,
  type ServiceError,
  Status,
  status,
} from '../../src/client/grpc.ts';
import { type Caller, storedValueOf, type Told, textOf, type Wish } from './caller.ts';
import type { ClientTls } from './client-certificates.ts';
import { CallFailure, type Entry, executeWish, type KeyCalls } from './execute-wish.ts';

/** A mutant runs a copy of this file that is one folder deeper than the build. */
const root = import.meta.url.includes('/.mutants/') ? '../../../..' : '../../..';
const serviceConfigUrl = new URL(`${root}/deploy/grpc/service-config.json`, import.meta.url);

/**
 * Sends requests through the generated stubs with the supplied service config, which sets the deadlines
 * and retries. gRPC also resends every call that a node refuses.
 */
export class StubCaller implements Caller {
  readonly kind = 'gRPC stub';
  readonly #stub: KeyValueServiceClient;
  readonly #calls: KeyCalls;

  /** @param addresses the nodes to use in turn, as `host:port`. */
  constructor(addresses: readonly string[], tls: ClientTls | undefined) {
    const channelCredentials = tls
      ? credentials.createFromSecureContext(createSecureContext(tls), {
          // The nodes share one target, but their certificates have no name in common.
          checkServerIdentity: () => undefined,
        })
      : credentials.createInsecure();
    this.#stub = new KeyValueServiceClient(`ipv4:${addresses.join()}`, channelCredentials, {
      'grpc.service_config': readFileSync(serviceConfigUrl, 'utf8'),
      'grpc.ssl_target_name_override': 'localhost',
      'grpc.use_local_subchannel_pool': 1,
      'grpc.enable_http_proxy': 0,
      'grpc.max_reconnect_backoff_ms': 1_000,
    });
    this.#calls = keyCallsOf(this.#stub);
  }

  call(wish: Wish): Promise<Told> {
    return executeWish(this.#calls, wish);
  }

  async stop(): Promise<void> {
    this.#stub.close();
  }
}

function keyCallsOf(stub: KeyValueServiceClient): KeyCalls {
  return {
    get: async (wish) => {
      const request = GetRequest.fromPartial(baseOf(wish));
      return entryOf(await responseOf<GetResponse>((done) => stub.get(request, done)));
    },
    put: async (wish, expected) => {
      const request = putRequestOf(wish, expected);
      const response = await responseOf<PutResponse>((done) => stub.put(request, done));
      const { applied, version, current } = response;
      if (applied !== false) return { applied: true, version };
      return { applied, ...(current && { current: entryOf(current) }) };
    },
    delete: async (wish) => {
      const request = DeleteRequest.fromPartial(baseOf(wish));
      return (await responseOf<DeleteResponse>((done) => stub.delete(request, done))).version;
    },
    increment: async (wish) => {
      const request = IncrementRequest.fromPartial({ ...baseOf(wish), by: BigInt(wish.step ?? 1) });
      const sum = await responseOf<IncrementResponse>((done) => stub.increment(request, done));
      return { text: String(sum.value), version: sum.version };
    },
  };
}

function baseOf({ key, level }: Wish) {
  const keyForm = { $case: 'rawKey', value: Buffer.from(key) } as const;
  return { keyForm, consistency: Consistency_Level[level] };
}

function putRequestOf(wish: Wish, expected: Entry | undefined): PutRequest {
  const value = storedValueOf(wish);
  return PutRequest.fromPartial({
    ...baseOf(wish),
    valueForm: typeof value === 'string' ? { $case: 'value', value } : { $case: 'json', value },
    condition:
      expected &&
      (expected.text === undefined
        ? { $case: 'ifAbsent', value: true }
        : { $case: 'ifVersion', value: expected.version }),
  });
}

function entryOf({ valueForm, version }: GetResponse): Entry {
  return { text: textOf(valueForm?.value), version };
}

function responseOf<Response>(
  start: (done: (error: ServiceError | null, response: Response) => void) => unknown,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    start((error, response) => (error === null ? resolve(response) : reject(failureOf(error))));
  });
}

/** Only the node's `ErrorInfo` can tell a stub that a write was not applied. */
function failureOf({ code, metadata }: ServiceError): CallFailure {
  const [encoded] = metadata.get('grpc-status-details-bin');
  const details = Buffer.isBuffer(encoded) ? Status.decode(encoded).details : [];
  const packed = details.find(({ typeUrl }) => typeUrl.endsWith('/google.rpc.ErrorInfo'));
  const info = packed && ErrorInfo.decode(packed.value);
  return new CallFailure(
    info?.reason ?? status[code],
    info?.metadata['mayHaveApplied'] !== 'false',
  );
}
