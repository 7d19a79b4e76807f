import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { nextFoundingStep } from '../../../src/server/peers/cluster-founding.ts';

/** The nodes a, b and c, what each keeps, and who is there. Everybody who is there hears the others. */
class Story {
  readonly #kept = new Map<string, string>();
  readonly #present = new Set<string>();
  #drawn = 0;

  /** A node starts on what it keeps. */
  starts(...nodes: readonly string[]): this {
    for (const node of nodes) this.#present.add(node);
    return this;
  }

  ends(...nodes: readonly string[]): this {
    for (const node of nodes) this.#present.delete(node);
    return this;
  }

  /** A node loses what it keeps: its disk, or its memory. */
  forgets(...nodes: readonly string[]): this {
    for (const node of nodes) this.#kept.delete(node);
    return this;
  }

  /** One node does its next step. @returns what that was. */
  acts(node: string): string {
    const others = [...this.#present].filter((other) => other !== node);
    const heard = new Map(others.map((other) => [other, this.#kept.get(other) ?? '']));
    if (this.#kept.has(node)) return `is in ${this.#kept.get(node)}`;
    const step = nextFoundingStep(node, ['a', 'b', 'c'], heard);
    if (step.kind === 'wait') return `waits for ${step.for.join(' and ')}`;
    const clusterId = step.kind === 'take' ? step.clusterId : `cluster ${++this.#drawn}`;
    this.#kept.set(node, clusterId);
    return `${step.kind}s ${clusterId}`;
  }
}

function tells(story: Story, dialogue: readonly (readonly [string, string])[]): void {
  for (const [node, says] of dialogue) assert.equal(story.acts(node), says, node);
}

describe('the identity of a cluster', () => {
  it('is drawn by the first node of the file once all have met, and taken by the others', () => {
    const story = new Story().starts('b');
    tells(story, [['b', 'waits for a and c']]);
    tells(story.starts('a'), [
      ['a', 'waits for c'],
      ['b', 'waits for c'],
    ]);
    tells(story.starts('c'), [
      ['c', 'waits for a'],
      ['b', 'waits for a'],
      ['a', 'draws cluster 1'],
      ['c', 'takes cluster 1'],
      ['b', 'takes cluster 1'],
    ]);
  });

  const grown = () => {
    const story = new Story().starts('a', 'b', 'c');
    for (const node of ['a', 'b', 'c']) story.acts(node);
    return story;
  };

  it('is kept by a node whose peers are all down', () => {
    tells(grown().ends('b', 'c'), [['a', 'is in cluster 1']]);
  });

  it('comes back to a node that lost its disk, also to the one that had drawn it', () => {
    const story = grown().ends('a').forgets('a');
    tells(story.ends('b').starts('a'), [['a', 'takes cluster 1']]);
  });

  it('is not drawn anew while somebody who may have it is away', () => {
    const story = grown().ends('c').forgets('a', 'b');
    tells(story, [
      ['a', 'waits for c'],
      ['b', 'waits for c'],
    ]);
    tells(story.starts('c'), [
      ['b', 'takes cluster 1'],
      ['a', 'takes cluster 1'],
    ]);
  });

  it('outlives a rolling restart in memory, and is another one when all have restarted', () => {
    const story = grown();
    for (const node of ['a', 'b', 'c']) {
      tells(story.forgets(node), [[node, 'takes cluster 1']]);
    }
    tells(story.forgets('a', 'b', 'c'), [
      ['b', 'waits for a'],
      ['a', 'draws cluster 2'],
      ['b', 'takes cluster 2'],
    ]);
  });

  it('is drawn again when the first node died before anybody had heard of it', () => {
    const story = new Story().starts('a', 'b', 'c');
    tells(story, [['a', 'draws cluster 1']]);
    tells(story.forgets('a'), [
      ['b', 'waits for a'],
      ['a', 'draws cluster 2'],
    ]);
  });
});
