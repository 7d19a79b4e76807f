import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { QuorateError } from '../../../../src/base/quorate-error.ts';
import type { PipelineEvents } from '../../../../src/client/transport/pipeline-stream.ts';
import { RotatingPipeline } from '../../../../src/client/transport/rotating-pipeline.ts';
import { outgoingRequest } from '../../../../src/wire/codecs/outgoing-request.ts';
import { PipelineMessageWriter } from '../../../../src/wire/codecs/pipeline-call-codec.ts';
import { encodeResponses } from '../../../../src/wire/codecs/pipeline-response-codec.ts';
import { SimulatedHost, SimulatedTime } from '../../../support/simulated-time.ts';

const lost = new QuorateError('CONNECTION_FAILED');
const response = encodeResponses([{ id: 1, kind: 'error', error: lost }]);

function setUp() {
  const time = new SimulatedTime();
  const streams: (PipelineEvents & { isHalfClosed: boolean })[] = [];
  const reported: unknown[] = [];
  const open = (events: PipelineEvents) => {
    const stream = { ...events, isHalfClosed: false };
    streams.push(stream);
    return {
      write: () => true,
      cancel: () => undefined,
      end: () => Object.assign(stream, { isHalfClosed: true }),
    };
  };
  const pipeline = new RotatingPipeline(new SimulatedHost(time), open, {
    onMessage: () => undefined,
    onDrain: () => reported.push('drain'),
    onEnd: (error) => reported.push(error),
  });
  const put = (...sizes: readonly number[]) => {
    const writer = new PipelineMessageWriter();
    for (const size of sizes)
      writer.add(
        1,
        outgoingRequest('put', 'k', { field: 4, text: 'x'.repeat(size) }, 'QUORUM', {}),
        1_000,
      );
    return pipeline.write(writer.finish());
  };
  const complete = (index: number) => {
    streams[index]?.onMessage(response);
    streams[index]?.onEnd(undefined);
  };
  return { time, streams, reported, put, complete };
}

describe('RotatingPipeline', () => {
  it('replaces a stream before a proxy would time it out', async () => {
    const { time, streams, put } = setUp();
    put(1);
    put(1);
    await time.advance(29_000);
    put(1);
    assert.deepEqual(
      streams.map(({ isHalfClosed }) => isHalfClosed),
      [true, false],
    );
  });

  it('splits large messages and applies backpressure', () => {
    const { streams, reported, put, complete } = setUp();
    assert.equal(put(...Array(8).fill(600_000)), false);
    assert.equal(streams.length, 8);
    complete(0);
    assert.deepEqual(reported, ['drain']);
  });

  for (const error of [undefined, lost]) {
    it(`waits for its other streams before it reports ${error ? 'lost' : 'unseen'} calls`, () => {
      const { streams, reported, put, complete } = setUp();
      put(600_000, 600_000, 600_000);
      streams[1]?.onEnd(undefined);
      streams[0]?.onEnd(error);
      assert.deepEqual([reported, streams[2]?.isHalfClosed, put(1)], [[], true, false]);
      complete(2);
      assert.deepEqual(reported, [error]);
    });
  }
});
