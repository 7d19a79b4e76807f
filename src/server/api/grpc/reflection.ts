import { createRequire } from 'node:module';
import type {
  MethodDefinition,
  Server,
  ServerDuplexStream,
  UntypedHandleCall,
} from '@grpc/grpc-js';
import type { ReflectionService } from '@grpc/reflection';
import { assert } from '../../../base/assert.ts';
import { fileDescriptors } from '../../../wire/schema/descriptors.ts';
import { serviceNames } from '../../../wire/schema/methods.ts';

/** The only method of each version of the service. */
const methodName = 'ServerReflectionInfo';
const paths = ['v1', 'v1alpha'].map(
  (version) => `/grpc.reflection.${version}.ServerReflection/${methodName}`,
);

interface ReflectionMethod {
  readonly definition: MethodDefinition<unknown, unknown>;
  readonly handle: UntypedHandleCall;
}

let loaded: readonly ReflectionMethod[] | undefined;

/**
 * Reflection v1 and v1alpha from the descriptors that buf wrote. (Descriptors that proto-loader
 * rebuilds have lost their imports and comments, and grpcurl then finds no service.) The library is
 * imported on the first call, because it is slow to load and most nodes never need it.
 */
export function reflectionMethods(): readonly ReflectionMethod[] {
  return paths.map((path) => ({
    definition: definitionAt(path),
    handle: (call: unknown) => (methodAt(path).handle as (call: unknown) => void)(call),
  }));
}

/** Adds gRPC reflection with backpressure; the library alone buffers responses without limit. */
export function addReflection(server: Pick<Server, 'addService'>): void {
  for (const { definition, handle } of reflectionMethods()) {
    server.addService({ [methodName]: definition }, { [methodName]: withBackpressure(handle) });
  }
}

/** Pauses the request stream until the previous response is sent. */
function withBackpressure(handle: UntypedHandleCall) {
  return (call: ServerDuplexStream<unknown, unknown>) => {
    const write = call.write.bind(call) as (response: unknown, onSent: () => void) => boolean;
    call.write = (response: unknown) => {
      call.pause();
      return write(response, () => call.resume());
    };
    (handle as (stream: typeof call) => void)(call);
  };
}

function definitionAt(path: string): MethodDefinition<unknown, unknown> {
  return {
    path,
    requestStream: true,
    responseStream: true,
    requestSerialize: (request) => methodAt(path).definition.requestSerialize(request),
    requestDeserialize: (bytes) => methodAt(path).definition.requestDeserialize(bytes),
    responseSerialize: (response) => methodAt(path).definition.responseSerialize(response),
    responseDeserialize: (bytes) => methodAt(path).definition.responseDeserialize(bytes),
  };
}

function methodAt(path: string): ReflectionMethod {
  loaded ??= loadMethods();
  const method = loaded.find(({ definition }) => definition.path === path);
  assert(method !== undefined, 'the library implements both versions of reflection');
  return method;
}

function loadMethods(): readonly ReflectionMethod[] {
  const methods: ReflectionMethod[] = [];
  createService().addToServer({
    addService: ({ [methodName]: definition }, { [methodName]: handle }) => {
      if (definition !== undefined && handle !== undefined) methods.push({ definition, handle });
    },
  });
  return methods;
}

function createService(): ReflectionService {
  const library: { ReflectionService: typeof ReflectionService } = createRequire(import.meta.url)(
    '@grpc/reflection',
  );
  // The service reads only these bytes from a package definition.
  const type = { format: 'proto', type: {}, fileDescriptorProtos: [...fileDescriptors()] };
  const definition: unknown = { quorate: type };
  return new library.ReflectionService(
    definition as ConstructorParameters<typeof ReflectionService>[0],
    { services: [...serviceNames, 'grpc.health.v1.Health'] },
  );
}
