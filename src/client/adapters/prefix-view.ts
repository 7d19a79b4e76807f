import { QuorateError } from '../../base/quorate-error.ts';
import { text } from '../keys/codec.ts';
import type { KeyView } from '../keys/key-view.ts';
import type { QuorateClient } from '../quorate-client.ts';

/** `view` is optional because released adapters accepted wrappers and fakes without it. */
export type OptionalView = Partial<Pick<QuorateClient, 'view'>>;

/** The text values under a prefix. @throws QuorateError if the client has no `view`. */
export function prefixView(client: OptionalView, prefix: string): KeyView<string> {
  if (client.view !== undefined) return client.view(text, { prefix });
  throw QuorateError.invalid('client', 'this method of the store needs a client with view()');
}
