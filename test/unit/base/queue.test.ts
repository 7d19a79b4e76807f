import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Queue } from '../../../src/base/queue.ts';
import { fc } from '../../support/fast-check.ts';

describe('Queue', () => {
  it('behaves like an array under any sequence of operations', async () => {
    const operation = fc.constantFrom('push', 'push', 'push', 'shift', 'pop', 'takeAll');
    await fc.assert(
      fc.property(fc.array(operation, { maxLength: 200, size: 'max' }), (operations) => {
        const queue = new Queue<number>();
        const model: number[] = [];
        for (const [index, name] of operations.entries()) {
          if (name === 'push') {
            queue.push(index);
            model.push(index);
          } else if (name === 'takeAll') assert.deepEqual(queue.takeAll(), model.splice(0));
          else assert.equal(queue[name](), model[name]());
          assert.deepEqual(
            [queue.size, queue.isEmpty, queue.oldest, queue.newest],
            [model.length, model.length === 0, model[0], model.at(-1)],
          );
        }
      }),
    );
  });
});
