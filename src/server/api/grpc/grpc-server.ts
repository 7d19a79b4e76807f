import { logVerbosity, type ServiceDefinition, setLogVerbosity } from '@grpc/grpc-js';
import { HealthImplementation } from 'grpc-health-check';
import { requestBytesMax } from '../../../base/limits.ts';
import type { ClientConnection } from '../../../model/client-connection.ts';
import type { Clock } from '../../../runtime/clock.ts';
import type { HandlerComponents } from '../request/call-context.ts';
import type { EngineHealth, EngineService } from '../request/engine.ts';
import { bindMethods } from './bind-methods.ts';
import { CallStreams } from './call-streams.ts';
import { createServer } from './create-server.ts';
import { DirectCalls } from './direct-calls.ts';
import { Pipelines } from './pipeline-handlers.ts';
import { addReflection } from './reflection.ts';

/** Health check name for readiness. */
const readyService = 'quorate.v1.KeyValueService';
/** Health check name for up-to-date membership. */
const membershipService = 'quorate.v1.Membership';
const initialHealth = {
  '': 'SERVING',
  [readyService]: 'NOT_SERVING',
  [membershipService]: 'NOT_SERVING',
} as const;

/** Dependencies of the client-facing gRPC server. */
export interface GrpcServerComponents extends HandlerComponents {
  readonly clock: Clock;
  readonly engine: EngineService;
}

/** Serves the public gRPC services, health checks and reflection. */
export class GrpcServer {
  readonly #pipelines: Pipelines;
  readonly #health = new HealthImplementation(initialHealth);
  readonly server = createServer({ 'grpc.max_receive_message_length': requestBytesMax });
  readonly direct: DirectCalls;
  readonly callStreams = new CallStreams();

  constructor(components: GrpcServerComponents) {
    // Failures are reported as errors; the library would print them too.
    setLogVerbosity(logVerbosity.NONE);
    const { engine } = components;
    const { server, callStreams } = this;
    this.#pipelines = new Pipelines({ ...components, handlers: engine.handlers }, callStreams);
    const unary = bindMethods(
      server,
      { ...components, callStreams },
      engine.handlers,
      this.#pipelines.accept,
    );
    this.direct = new DirectCalls(components.transportClock, unary);
    this.#health.addToServer({
      addService: (service, handlers) => server.addService(withKnownNames(service), handlers),
    });
    addReflection(this.server);
    this.#publishHealth(engine.health);
    engine.onHealth((health) => this.#publishHealth(health));
  }

  /** Ends each pipeline after its accepted calls complete. New pipelines end immediately. */
  stopPipelines(): void {
    this.#pipelines.stop();
  }

  /** Ends the pipelines of a connection after their accepted calls complete. */
  drainPipelines(connection: ClientConnection): void {
    this.#pipelines.drain(connection);
  }

  #publishHealth({ isReady, isMembershipCurrent }: EngineHealth): void {
    this.#health.setStatus(readyService, servingIf(isReady));
    this.#health.setStatus(membershipService, servingIf(isMembershipCurrent));
  }
}

/** The health library keeps every name that was ever watched, so all unknown names become one. */
function withKnownNames(definition: ServiceDefinition): ServiceDefinition {
  const methods = Object.entries(definition).map(([name, method]) => {
    const requestDeserialize = (bytes: Buffer): unknown => {
      const { service } = method.requestDeserialize(bytes);
      return { service: Object.hasOwn(initialHealth, service) ? service : 'unknown' };
    };
    return [name, method.responseStream ? { ...method, requestDeserialize } : method];
  });
  return Object.fromEntries(methods);
}

function servingIf(isServing: boolean): 'SERVING' | 'NOT_SERVING' {
  return isServing ? 'SERVING' : 'NOT_SERVING';
}
