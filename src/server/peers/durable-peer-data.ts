import { decodeText, encodeText } from '../../base/bytes.ts';
import { metaKeys } from '../storage/directory/directory-identity.ts';
import { metaChanges, readMeta } from '../storage/tables/meta-rows.ts';
import { StorageError } from '../storage/tables/storage-error.ts';
import type { Tables } from '../storage/tables/tables.ts';
import type { KnownData, PeerDataStore } from './data-history.ts';

/**
 * Stores the identities of peers' data in the `meta` table. While the disk is full, updates are
 * buffered in memory, so a full disk never causes a peer to be refused.
 */
export class DurablePeerData implements PeerDataStore {
  readonly #tables: Tables;
  /** Buffered updates. `undefined` is a pending deletion. */
  readonly #unwritten = new Map<string, KnownData | undefined>();

  constructor(tables: Tables) {
    this.#tables = tables;
    tables.onState((state) => {
      if (state !== 'open') return;
      for (const [node, known] of [...this.#unwritten]) this.#write(node, known);
    });
  }

  knownOf(node: string): KnownData | undefined {
    if (this.#unwritten.has(node)) return this.#unwritten.get(node);
    const bytes = readMeta(this.#tables, keyOf(node));
    return bytes && decode(decodeText(bytes) ?? '');
  }

  remember(node: string, known: KnownData): void {
    this.#write(node, known);
  }

  forget(node: string): void {
    this.#write(node, undefined);
  }

  #write(node: string, known: KnownData | undefined): void {
    const value = known && encode(known);
    try {
      this.#tables.writeNow(metaChanges(keyOf(node), value));
      this.#unwritten.delete(node);
    } catch (error: unknown) {
      if (!(error instanceof StorageError)) throw error;
      this.#unwritten.set(node, known);
    }
  }
}

function encode({ id, mark, replaced }: KnownData): Uint8Array {
  return encodeText([mark.toString(16), id, ...replaced].join(' '));
}

/** The latest mark, the id, and the former ids. */
function decode(text: string): KnownData {
  const [mark = '', id = '', ...replaced] = text.split(' ');
  return { id, replaced, mark: BigInt(`0x${mark}`) };
}

function keyOf(node: string): Uint8Array {
  return Buffer.concat([metaKeys.peerPrefix, encodeText(node)]);
}
