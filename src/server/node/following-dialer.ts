import type { NodeAddress } from '../../model/node-address.ts';
import type { AddressBook } from '../handlers/address-book.ts';
import type {
  DialHandlers,
  FrameChannel,
  FrameDialer,
  RequestFrame,
} from '../peers/codecs/frames.ts';

/**
 * Dials a peer at the address in use and at its address in the replicas file, in turn. The operator
 * may edit the file ahead of a move, so its address applies only once the peer responds there.
 */
export class FollowingDialer implements FrameDialer {
  readonly #addresses: AddressBook;
  readonly #peer: string;
  readonly #dialer: FrameDialer;
  /** The file's address, while an attempt uses it. */
  #edited: NodeAddress | undefined;
  #isFileNext = false;

  /** @param create returns a dialer for the address that its argument returns. */
  constructor(
    addresses: AddressBook,
    peer: string,
    create: (address: () => NodeAddress) => FrameDialer,
  ) {
    this.#addresses = addresses;
    this.#peer = peer;
    this.#dialer = create(() => this.#edited ?? addresses.of(peer));
  }

  get address(): string | undefined {
    return this.#dialer.address;
  }

  dial(handlers: DialHandlers): FrameChannel<RequestFrame> {
    const edited = this.#isFileNext ? this.#addresses.inFile(this.#peer) : undefined;
    this.#edited = edited;
    this.#isFileNext = !this.#isFileNext;
    return this.#dialer.dial({
      ...handlers,
      onFrame: (frame) => {
        if (frame.kind === 'welcome' && frame.hello.node === this.#peer) {
          this.#isFileNext = false;
          if (edited !== undefined) this.#addresses.useListed(edited);
        }
        return handlers.onFrame(frame);
      },
    });
  }
}
