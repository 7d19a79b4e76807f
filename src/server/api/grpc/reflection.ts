import type { Server, ServerDuplexStream, UntypedServiceImplementation } from '@grpc/grpc-js';
import { ReflectionService } from '@grpc/reflection';
import { fileDescriptors } from '../../../wire/descriptors.ts';

let service: ReflectionService | undefined;

/**
 * Reflection v1 and v1alpha from the descriptors that buf wrote. (Descriptors that proto-loader
 * rebuilds have lost their imports and comments, and grpcurl then finds no service.)
 */
export function reflectionService(): ReflectionService {
  service ??= createService();
  return service;
}

/** Adds gRPC reflection with backpressure; the library alone buffers responses without limit. */
export function addReflection(server: Pick<Server, 'addService'>): void {
  reflectionService().addToServer({
    addService: (service, handlers: UntypedServiceImplementation) => {
      const throttled = Object.entries(handlers).map(([name, handle]) => [
        name,
        withBackpressure(handle),
      ]);
      server.addService(service, Object.fromEntries(throttled) as UntypedServiceImplementation);
    },
  });
}

/** Pauses the request stream until the previous response is sent. */
function withBackpressure(handle: UntypedServiceImplementation[string]) {
  return (call: ServerDuplexStream<unknown, unknown>) => {
    const write = call.write.bind(call) as (response: unknown, onSent: () => void) => boolean;
    call.write = (response: unknown) => {
      call.pause();
      return write(response, () => call.resume());
    };
    (handle as (stream: typeof call) => void)(call);
  };
}

function createService(): ReflectionService {
  // The service reads only these bytes from a package definition.
  const type = { format: 'proto', type: {}, fileDescriptorProtos: [...fileDescriptors()] };
  const definition: unknown = { quorate: type };
  return new ReflectionService(definition as ConstructorParameters<typeof ReflectionService>[0], {
    services: [
      'quorate.v1.KeyValueService',
      'quorate.v1.LockService',
      'quorate.v1.ClusterService',
      'grpc.health.v1.Health',
    ],
  });
}
