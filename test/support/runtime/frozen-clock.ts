import { SystemClock } from '../../../src/runtime/system-clock.ts';

/** Real event loop iterations in which no time passes, however busy the machine is. */
export class FrozenClock extends SystemClock {
  override monotonicMs(): number {
    return 0;
  }
}
