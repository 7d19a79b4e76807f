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

/** Offers reflection over gRPC. Left alone, the library answers without end whoever reads nothing. */
export function addReflection(server: Pick<Server, 'addService'>): void {
  reflectionService().addToServer({
    addService: (service, handlers: UntypedServiceImplementation) => {
      const patient = Object.entries(handlers).map(([name, handle]) => [name, onceRead(handle)]);
      server.addService(service, Object.fromEntries(patient) as UntypedServiceImplementation);
    },
  });
}

/** Has the next question of a stream wait until the client has taken the answer to the last one. */
function onceRead(handle: UntypedServiceImplementation[string]) {
  return (call: ServerDuplexStream<unknown, unknown>) => {
    const write = call.write.bind(call) as (answer: unknown, onTaken: () => void) => boolean;
    call.write = (answer: unknown) => {
      call.pause();
      return write(answer, () => call.resume());
    };
    (handle as (stream: typeof call) => void)(call);
  };
}

function createService(): ReflectionService {
  // The service reads nothing of a package definition but these bytes.
  const type = { format: 'proto', type: {}, fileDescriptorProtos: [...fileDescriptors()] };
  const definition: unknown = { quorate: type };
  return new ReflectionService(definition as ConstructorParameters<typeof ReflectionService>[0], {
    services: ['quorate.v1.KeyValueService', 'quorate.v1.ClusterService', 'grpc.health.v1.Health'],
  });
}
