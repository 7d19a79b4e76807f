import { FailureDetector } from '../../../src/server/protocol/failure-detector.ts';
import { SimulatedHost, SimulatedTime } from '../simulated-time.ts';

/** A failure detector that finds every node responsive. */
export const neverFailing = new FailureDetector(new SimulatedHost(new SimulatedTime()), () => true);
