import type { Proof } from '../../../tls/proof.ts';

/**
 * What the certificates of clients prove. The engine asks by `address:port`, which another program may have by the
 * time a door says that its client is gone. So only the newest connection counts, at whichever door it is.
 */
export class ClientProofs {
  readonly #newest = new Map<string, Connected>();

  /** A client has connected, and has proven nothing yet. */
  begin(peer: string, connection: number): void {
    this.#newest.set(peer, { connection, proof: undefined });
  }

  prove(peer: string, connection: number, proof: Proof): void {
    if (this.#isNewest(peer, connection)) this.#newest.set(peer, { connection, proof });
  }

  end(peer: string, connection: number): void {
    if (this.#isNewest(peer, connection)) this.#newest.delete(peer);
  }

  of(peer: string): Proof | undefined {
    return this.#newest.get(peer)?.proof;
  }

  #isNewest(peer: string, connection: number): boolean {
    return this.#newest.get(peer)?.connection === connection;
  }
}

interface Connected {
  readonly connection: number;
  readonly proof: Proof | undefined;
}
