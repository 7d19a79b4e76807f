import { quote } from '../../base/quote.ts';
import type { NodeClient } from '../../client/transport/node-client.ts';
import type { ClusterAnswer, RingPlanAnswer } from '../../client/transport/responses.ts';
import { parseChoice } from '../../model/choices.ts';
import { tokenCount } from '../../model/partitioner.ts';
import { sleep } from '../../runtime/clock.ts';
import { SystemClock } from '../../runtime/system-clock.ts';
import { changeObstacle, changeSummary } from '../../server/status/change-summary.ts';
import { defineCommand, type Flag } from '../framework/command.ts';
import { type ExitCode, exitCodes, usageError } from '../framework/exit-code.ts';
import { askFlags, type OutputForm, optional, optionalList, toggle } from '../framework/flags.ts';
import { countOf } from '../framework/progress-line.ts';
import type { Session } from '../framework/session.ts';
import { printRows } from '../framework/table.ts';

const changes = ['join', 'replace', 'leave', 'move', 'balance', 'zone'] as const;
const actions = [...changes, 'status', 'pause', 'resume', 'abort'] as const;
const lookEveryMs = 1_000;

const moreLabels: Flag<readonly string[]> = {
  describe: 'with zone, every argument is NODE=ZONE',
  isMany: true,
  read: (given) => (given ? [given].flat() : []),
};

/**
 * `quorate ring`: who owns which tokens, and how that changes. `-o json`: `{ringEpoch, partitioner,
 * replicationFactor, ranges: [{first, last, owner, preferenceList}]}`; of a plan `{ringEpoch, planId,
 * isBegun, shares: [{node, tokensOwned, tokensOwnedAfter, tokensCopied}]}`, with `balance` also `load` and
 * `loadAfter`: {keys, bytes, calls, part}; of `status` the change that is under way, or `null`.
 */
export const ringCommand = defineCommand({
  names: ['ring'],
  describe: 'Show who holds which tokens, or change that',
  positionals: {
    action: optional(
      'have a node join, replace another or leave, move tokens or balance them, set zones; see the status of that, pause, resume or abort it',
      (text) => parseChoice(text, actions, 'command for the ring'),
    ),
    what: optional('the node that joins, leaves or is replaced, or tokens such as 40-47', String),
    node: optional('the node that gets the tokens, with replace and move', String),
    labels: moreLabels,
  },
  flags: {
    ...askFlags,
    commit: optional('carry out the plan with this id', String),
    without: optionalList('a node that is gone for good; several have commas between them', String),
    watch: toggle('with status: look again every second until the change is over'),
  },
  examples: [
    ['$0 ring', 'who holds what'],
    ['$0 ring move 7 replica1', 'what that would change'],
    ['$0 ring move 7 replica1 --commit ID', 'do it'],
    ['$0 ring join replica4', 'give it an equal part'],
    ['$0 ring replace replica2 replica4', 'give it those of a lost node'],
    ['$0 ring leave replica2', 'give its tokens to the others'],
    ['$0 ring balance', 'even out what the nodes carry'],
    ['$0 ring zone replica0=a replica1=b', 'set zones; NODE= removes one'],
    ['$0 ring status --watch', 'how far it is'],
  ],
  notes:
    'The nodes carry a change out by themselves. Requests go on meanwhile, and any one node may fail.',
  run: (args, session) =>
    session.ask(args, async (client) => {
      const { action, commit: planId = '', output, watch, without = '' } = args;
      const [extra] = args.labels;
      if (action !== 'zone' && extra !== undefined) {
        throw usageError(`${quote(extra)} is one word too many for ring ${action}`);
      }
      if (action === undefined) return showRing(client, session, output);
      if (action === 'status') return showStatus(client, session, output, watch);
      if (isChange(action)) {
        const { words, ...wish } = wishes[action](args);
        const plan = await client.changeRing(action, { ...wish, planId, without });
        const given = without === '' ? words : `${words} --without ${without}`;
        return showPlan(session, output, `quorate ring ${given}`, plan);
      }
      await client.changeRing(action, { without });
      return showStatus(client, session, output, watch);
    }),
});

/** The arguments after the action. */
interface Wanted {
  readonly what: string | undefined;
  readonly node: string | undefined;
  readonly labels: readonly string[];
}

type ChangeName = (typeof changes)[number];

function isChange(action: (typeof actions)[number]): action is ChangeName {
  return changes.some((change) => change === action);
}

/** What each change needs to know, and how it is typed. */
const wishes = {
  join: ({ what }: Wanted) => {
    if (what !== undefined) return { node: what, words: `join ${what}` };
    throw usageError('say which node gets tokens, as in: quorate ring join replica4');
  },
  replace: ({ what, node }: Wanted) => {
    if (what !== undefined && node !== undefined) {
      return { replaced: what, node, words: `replace ${what} ${node}` };
    }
    throw usageError(
      'say which node takes whose place, as in: quorate ring replace replica2 replica4',
    );
  },
  leave: leaveOf,
  move: moveOf,
  zone: ({ what, node, labels }: Wanted) => {
    const all = [what, node, ...labels].filter((label) => label !== undefined);
    if (all.length > 0) return { zones: all.join(), words: `zone ${all.join(' ')}` };
    throw usageError(
      'name the nodes and their zones, as in: quorate ring zone replica0=a replica1=b',
    );
  },
  balance: () => ({ words: 'balance' }),
} satisfies Record<ChangeName, (wanted: Wanted) => { readonly words: string }>;

function moveOf({ what, node }: Wanted) {
  if (what === undefined || node === undefined) {
    throw usageError('say which tokens go where, as in: quorate ring move 40-47 replica1');
  }
  const { first, last } = parseTokens(what);
  return { first, last, node, words: `move ${first}-${last} ${node}` };
}

function leaveOf({ what }: Wanted) {
  if (what === undefined) {
    throw usageError('say which node leaves, as in: quorate ring leave replica2');
  }
  return { node: what, words: `leave ${what}` };
}

function parseTokens(text: string): { readonly first: number; readonly last: number } {
  const [, first = '', last = first] = /^(\d{1,3})(?:-(\d{1,3}))?$/.exec(text) ?? [];
  const range = { first: Number(first), last: Number(last) };
  if (first !== '' && range.first <= range.last && range.last < tokenCount) return range;
  throw usageError(`"${text}" are no tokens: say one of 0 to 255, or a range such as 40-47`);
}

async function showRing(
  client: NodeClient,
  session: Session,
  output: OutputForm,
): Promise<ExitCode> {
  const cluster = await client.describeCluster();
  const { ringEpoch, partitioner, replicationFactor } = cluster;
  const ranges = cluster.tokenRanges.map((range) => ({ ...range, owner: range.preferenceList[0] }));
  printRows(session, output, {
    json: { ringEpoch, partitioner, replicationFactor, ranges },
    head: ['tokens', 'owner', 'replicas'],
    rows: ranges.map(({ first, last, owner = '', preferenceList }) => [
      `${first}-${last}`,
      owner,
      preferenceList.join(', '),
    ]),
  });
  if (cluster.ringChange !== undefined) session.say(sentenceOf(cluster.ringChange));
  return exitCodes.ok;
}

function showPlan(
  session: Session,
  output: OutputForm,
  command: string,
  plan: RingPlanAnswer,
): ExitCode {
  const isByLoad = plan.shares.some(({ load }) => load !== undefined);
  printRows(session, output, {
    json: plan,
    head: ['node', 'owns now', 'after', 'copies', ...(isByLoad ? loadHead : [])],
    rows: plan.shares.map(({ node, tokensOwned, tokensOwnedAfter, tokensCopied, ...loads }) => [
      node,
      tokensOwned,
      tokensOwnedAfter,
      tokensCopied === 0 ? '-' : countOf(tokensCopied, 'token'),
      ...(isByLoad ? loadCells(loads) : []),
    ]),
  });
  if (plan.warning !== undefined) session.say(`warning: ${plan.warning}`);
  session.say(
    plan.isBegun
      ? `the change has begun (${plan.planId}); see how far it is: quorate ring status --watch`
      : `nothing was changed; to do it: ${command} --commit ${plan.planId}`,
  );
  return exitCodes.ok;
}

type Share = RingPlanAnswer['shares'][number];

const loadHead = ['keys', 'MB', 'calls', 'load'];

/** What a node carries now and after the change. */
function loadCells({ load, loadAfter }: Pick<Share, 'load' | 'loadAfter'>): readonly string[] {
  const cell = (figureOf: (load: NonNullable<Share['load']>) => number) => {
    const [now, after] = [load, loadAfter].map((each) => short.format(each ? figureOf(each) : 0));
    return now === after ? `${now}` : `${now} → ${after}`;
  };
  return [
    cell(({ keys }) => keys),
    cell(({ bytes }) => bytes / 1_000_000),
    cell(({ calls }) => calls),
    `${cell(({ part }) => part * 100)} %`,
  ];
}

const short = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 2 });

async function showStatus(
  client: NodeClient,
  session: Session,
  output: OutputForm,
  isWatching: boolean,
): Promise<ExitCode> {
  if (output === 'json' && !isWatching) {
    session.print(JSON.stringify((await client.describeCluster()).ringChange ?? null));
    return exitCodes.ok;
  }
  for (let told = '', leaver = ''; ; ) {
    const { ringChange: change, ringEpoch } = await client.describeCluster();
    const sentence = change ? sentenceOf(change) : `epoch ${ringEpoch}: no change is under way`;
    if (sentence !== told) session.print(sentence);
    told = sentence;
    if (change === undefined && leaver !== '') {
      session.print(`${leaver} holds nothing and owes nothing: stop it`);
    }
    if (!isWatching || change === undefined || session.interruption.aborted) return exitCodes.ok;
    ({ leaver } = change);
    await sleep(new SystemClock(), lookEveryMs);
  }
}

function sentenceOf(change: NonNullable<ClusterAnswer['ringChange']>): string {
  return [changeSummary(change), changeObstacle(change)].filter(Boolean).join('; ');
}
