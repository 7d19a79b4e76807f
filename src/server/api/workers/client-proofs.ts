import type { Proof } from '../../../model/proof.ts';

/**
 * Certificate verification results of all workers' clients, by `address:port`. Another program may
 * reuse a port before a worker reports the old connection closed. Only the newest connection from
 * an address counts, so the new client cannot inherit the old one's identity.
 */
export class ClientProofs {
  readonly #newest = new Map<string, Connected>();

  /** Registers a new, unauthenticated connection. */
  begin(peer: string, connection: number): void {
    this.#newest.set(peer, { connection, proof: undefined });
  }

  /** Tunnels repeat the result. The first copy is kept, because its identity stands for the connection. */
  prove(peer: string, connection: number, proof: Proof): void {
    if (this.#isNewest(peer, connection))
      this.#newest.set(peer, { connection, proof: this.of(peer) ?? proof });
  }

  end(peer: string, connection: number): void {
    if (this.#isNewest(peer, connection)) this.#newest.delete(peer);
  }

  of(peer: string): Proof | undefined {
    return this.#newest.get(peer)?.proof;
  }

  connectionOf(peer: string): number | undefined {
    return this.#newest.get(peer)?.connection;
  }

  #isNewest(peer: string, connection: number): boolean {
    return this.connectionOf(peer) === connection;
  }
}

interface Connected {
  readonly connection: number;
  readonly proof: Proof | undefined;
}
