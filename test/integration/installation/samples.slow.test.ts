/**
 * Runs the manual's samples verbatim against `npm start`, without ZooKeeper.
 *
 * - `ts` and `js` blocks are complete programs. Their output must match the comments after each
 *   `console.log(…);`, or the `text` block that follows.
 * - `console` blocks have shell commands after `$ ` and input for `npm start` after `> `, each
 *   followed by its output. `npm start -- --mode MODE` replaces the cluster with an empty one.
 * - `log` blocks have lines that must appear in the terminal of `npm start`.
 *
 * Versions, times, durations and column widths may differ, and `…` matches anything. To run one
 * page, set `QUORATE_TEST_LONG=release` and pass its path to `--test-name-pattern`.
 */

import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import {
  commentedOutput,
  isProgram,
  isShown,
  type Sample,
  samplesOf,
  steady,
  stepsOf,
} from '../../support/docs/page-samples.ts';
import { deploymentPages, readPages } from '../../support/docs/pages.ts';
import { type Printed, SampleRunner } from '../../support/docs/sample-runner.ts';
import { isLong } from '../../support/long-suite.ts';
import { freePorts } from '../../support/processes.ts';
import { skipWithoutGrpcurl, skipWithoutTool } from '../../support/requirements.ts';

/** Pages whose `sh` and `python` blocks need other machines, containers or toolchains, and have their own tests. */
const testedElsewhere = [
  ...deploymentPages,
  'docs/operate/containers.md',
  'docs/operate/kubernetes.md',
  'docs/develop/grpc.md',
];
/** Generated pages contain signatures and synopses, not samples. */
const generatedPage = /^docs\/reference\/(cli|grpc-api|client-api|errors|metrics)\.md$/;
/** Diagrams and program output. */
const illustrations = ['mermaid', 'text'];

/** This page runs last, because the others need the default repair mode. */
const modesPage = 'docs/operate/repair-walkthrough.md';

/** The longer runs check all pages. */
const ciPages = ['README.md', 'docs/develop/transactions.md', 'docs/develop/typed-client.md'];

const samples = readPages()
  .filter(({ path }) => isLong || ciPages.includes(path))
  .toSorted((left, right) => Number(left.path === modesPage) - Number(right.path === modesPage))
  .filter(({ path }) => !generatedPage.test(path))
  .flatMap(({ path, text }) => samplesOf(text).map((sample) => ({ ...sample, path })))
  .filter(({ language }) => !illustrations.includes(language))
  .filter(
    ({ language, path }) =>
      !(['sh', 'python'].includes(language) && testedElsewhere.includes(path)),
  );

function skipWithoutToolsOf({ text }: Sample): string | false {
  const runs = (tool: string) => text.includes(`$ ${tool} `) || text.includes(`| ${tool} `);
  return (
    (runs('grpcurl') && skipWithoutGrpcurl()) ||
    (runs('curl') && skipWithoutTool('curl')) ||
    (runs('jq') && skipWithoutTool('jq'))
  );
}

function assertShown(shown: string, { output }: Printed): void {
  if (!isShown(shown, output)) assert.equal(steady(output), steady(shown));
}

describe('the manual', () => {
  let runner: SampleRunner;
  before(async () => {
    runner = new SampleRunner(await freePorts(4));
    const compiled = await runner.compile(samples.filter(({ language }) => isProgram(language)));
    assert.equal(compiled.code, 0, compiled.output);
    await runner.ready();
  });
  after(() => runner.stop());

  for (const sample of samples) {
    const skip = skipWithoutToolsOf(sample);
    it(`shows the output of ${sample.path}:${sample.line}`, { skip }, async () => {
      const [, mode] = /^\$ npm start -- --mode (\S+)/.exec(sample.text) ?? [];
      if (mode !== undefined) {
        await runner.stop();
        runner = new SampleRunner(await freePorts(4), ['--mode', mode]);
        await runner.ready();
      }
      await check(runner, sample);
    });
  }
});

async function check(runner: SampleRunner, sample: (typeof samples)[number]): Promise<void> {
  const { language, text, shownBelow, path } = sample;
  if (isProgram(language)) {
    const printed = await runner.program(sample);
    assertShown(shownBelow ?? commentedOutput(text), printed);
    assert.equal(printed.code, 0);
  } else if (language === 'console') {
    for (const step of stepsOf(text)) assertShown(step.shown, await runner.step(step));
    // Later samples expect a healthy cluster, and a restarted node may still be catching up.
    if (text.includes('> restart') && path !== modesPage)
      await runner.step({ prompt: '$', input: 'quorate status --wait', shown: '' });
  } else if (language === 'log') {
    for (const line of text.trim().split('\n')) await runner.untilLogged(line);
  } else {
    assert.fail(`cannot run a "${language}" block: use ts, js, console or log`);
  }
}

describe('a sample', () => {
  it('is parsed from every code fence, with the output block that follows a program', () => {
    const page =
      '```ts\na\n```\n\n```text\nb\n```\n- c\n\n  ~~~ console x\n  d\n  ~~~\n```text\ne\n```\n';
    assert.deepEqual(
      samplesOf(page).map(({ line, language, shownBelow }) => [line, language, shownBelow]),
      [
        [1, 'ts', 'b\n'],
        [5, 'text', undefined],
        [10, 'console', undefined],
        [13, 'text', undefined],
      ],
    );
  });

  it('rejects different, missing or extra output', () => {
    const printed = 'stored at 01a2832cee700000-replica0\nafter  3.0 ms\n';
    assert.ok(isShown('stored at 01a2832c5ce30000-replica1\nafter 12.5 ms', printed));
    assert.ok(isShown('stored …\nafter …', printed));
    for (const shown of ['', 'stored at 01a2832cee700000-replica0', 'stored …\nbefore …', '.*']) {
      assert.ok(!isShown(shown, printed), shown);
    }
  });
});
