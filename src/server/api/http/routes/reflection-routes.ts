import { EventEmitter } from 'node:events';
import type { ServiceDefinition, UntypedServiceImplementation } from '@grpc/grpc-js';
import type { Logger } from '../../../../runtime/logger.ts';
import { reflectionService } from '../../grpc/reflection.ts';
import { narrowed } from '../../request/call-context.ts';
import { endOfStream, envelope, messagesIn } from '../../request/envelopes.ts';
import { errorToConnect } from '../core/connect-error.ts';
import type { Route } from '../core/route.ts';

/** A question names a file or a symbol. */
const questionBytesMax = 64 * 1024;

/**
 * Reflection in the Connect protocol: `buf curl` asks for the contract by the protocol that it calls
 * with. The questions and answers of one stream alternate, which only HTTP/2 can do.
 */
export function reflectionRoutes(logger: Logger): readonly Route[] {
  const routes: Route[] = [];
  const addService = (service: ServiceDefinition, handlers: UntypedServiceImplementation) => {
    for (const [name, method] of Object.entries(service)) {
      routes.push({
        method: 'POST',
        path: method.path,
        summary: 'the contract, for programs that ask for it',
        isPublic: true,
        accepts: ['application/connect+proto'],
        answers: {},
        handle: ({ incoming }) => ({
          status: 200,
          headers: { 'content-type': 'application/connect+proto' },
          body: answerAll(method, handlers[name] as Handler, incoming, logger),
        }),
      });
    }
  };
  reflectionService().addToServer({ addService });
  return routes;
}

/** Answers each `data` of a stream at once, by `write`. */
type Handler = (stream: EventEmitter & { write: (answer: unknown) => void }) => void;

async function* answerAll(
  method: ServiceDefinition[string],
  handle: Handler,
  incoming: AsyncIterable<Uint8Array>,
  logger: Logger,
): AsyncIterable<Uint8Array> {
  const answers: unknown[] = [];
  const stream = new EventEmitter();
  handle(Object.assign(stream, { write: (answer: unknown) => answers.push(answer) }));
  try {
    for await (const question of messagesIn(incoming, questionBytesMax)) {
      stream.emit('data', method.requestDeserialize(question));
      for (const answer of answers.splice(0)) yield envelope(method.responseSerialize(answer));
    }
    yield endOfStream();
  } catch (thrown: unknown) {
    yield endOfStream(errorToConnect(narrowed(thrown, logger)).body);
  }
}
