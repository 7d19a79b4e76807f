import { assert } from '../../base/assert.ts';
import type {
  CallContext,
  ConditionalRequest,
  ConditionalResult,
  KeyRequest,
  ReadRequest,
  ReadResult,
  WriteRequest,
  WriteResult,
} from '../../model/request.ts';
import type { KeyResult } from '../../wire/result-codec.ts';
import type { Handlers } from '../api/request/engine.ts';

interface KeyCoordinator {
  get(request: ReadRequest): Promise<ReadResult>;
  write(request: WriteRequest): Promise<WriteResult>;
  writeIf(request: ConditionalRequest): Promise<ConditionalResult>;
}

/** Has the coordinator answer a request for one key. */
function answerKeyRequest(
  coordinator: KeyCoordinator,
  request: KeyRequest,
  { timeoutMs, onCancel }: CallContext,
): Promise<KeyResult> {
  // On Node.js 20 a literal that begins with a spread slows down all that reads it.
  if ('change' in request) return coordinator.writeIf({ timeoutMs, ...request });
  if (request.kind !== 'get') return coordinator.write({ timeoutMs, ...request });
  // Even in this order a spread costs a get some 5 %.
  const { key, level, isExplained } = request;
  return coordinator.get({ key, level, isExplained, timeoutMs, onCancel });
}

/** KeyValueService, but for lists and watches. */
export function keyHandlers(
  coordinator: KeyCoordinator,
): Omit<Handlers<'KeyValueService'>, 'list' | 'watch'> {
  const answer = (request: KeyRequest, context: CallContext) =>
    answerKeyRequest(coordinator, request, context);
  const increment = (request: KeyRequest, { timeoutMs }: CallContext) => {
    assert('change' in request, 'an increment depends on what is there');
    return coordinator.writeIf({ timeoutMs, ...request });
  };
  return { get: answer, put: answer, delete: answer, increment };
}
