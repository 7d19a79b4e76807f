import { timeoutMsMax } from '../../base/limits.ts';
import { quote } from '../../base/quote.ts';
import { consistencyLevels, parseBoolean, parseChoice, parseLevel } from '../../model/choices.ts';
import { parseDuration } from '../../model/duration.ts';
import { type KeySpelling, parseKey } from '../../server/config/key-spelling.ts';
import type { Warn } from '../../server/config/source-line.ts';
import type { Flag, Flags, GivenMany } from './command.ts';
import { usageError } from './exit-code.ts';
import { readWhole } from './readers.ts';
import { readServers, readZookeeperTarget } from './target.ts';

/** The building blocks of flags, and the flags that several commands share. */

/** How a name is typed: `dataDir` as `data-dir`. */
export function kebab(name: string): string {
  return name.replace(/[A-Z]/g, (capital) => `-${capital.toLowerCase()}`);
}

/** Every name of a flag, without dashes, the preferred one first. */
export function spellingsOf(name: string, { aliases = [] }: Flag): readonly string[] {
  return [...new Set([kebab(name), name, ...aliases])];
}

/** The flag that a word such as `--data-dir` or `-s` names. */
export function findFlag(
  word: string,
  flags: Flags,
): { readonly name: string; readonly flag: Flag } | undefined {
  return Object.entries(flags)
    .map(([name, flag]) => ({ name, flag }))
    .find(({ name, flag }) =>
      word.startsWith('--')
        ? spellingsOf(name, flag).includes(word.slice(2))
        : flag.letter !== undefined && word === `-${flag.letter}`,
    );
}

/** An optional flag with a comma-separated value. Spaces around the items are dropped. */
export function optionalList<Value>(
  describe: string,
  parse: (text: string) => Value,
): Flag<Value | undefined> {
  const trimItems = (text: string): string =>
    text
      .split(',')
      .map((item) => item.trim())
      .join(',');
  return { ...optional(describe, (text) => parse(trimItems(text))), isList: true };
}

/** A flag or an argument with a value; `undefined` if it is not given. */
export function optional<Value>(
  describe: string,
  parse: (text: string) => Value,
): Flag<Value | undefined> {
  return { describe, read: (given) => (typeof given === 'string' ? parse(given) : undefined) };
}

/** A flag with a value and a default. */
export function preset<Value>(
  byDefault: string,
  describe: string,
  parse: (text: string) => Value,
): Flag<Value> {
  return {
    describe: `${describe} [default: ${byDefault}]`,
    read: (given) => parse(typeof given === 'string' ? given : byDefault),
  };
}

/** A flag that is off unless it is given. */
export function toggle(describe: string): Flag<boolean> {
  return {
    describe,
    isSwitch: true,
    read: (given) => typeof given === 'string' && parseBoolean(given),
  };
}

/** An argument that must be given. */
export function required<Value>(describe: string, parse: (text: string) => Value): Flag<Value> {
  return { describe, isRequired: true, read: (given) => parse(String(given)) };
}

const serversHelp =
  'the nodes to ask, as host:port[,host:port] [default: those of replicas.txt here]';
export const serverFlag = { letter: 's', ...optionalList(serversHelp, readServers) };

/** For commands that ask a node: ZooKeeper says which nodes there are. */
export const nodesOfZookeeperFlag = {
  describe: 'ask a node that is registered in ZooKeeper, at host:port[,host:port][/root]',
  canBeOff: true,
  isList: true,
  read: readZookeeperTarget,
} as const;

/** For CAs that deliver the key, the certificate and the CA as separate files. */
export const tlsFileFlags = {
  tlsKey: {
    ...optional('private key file, if --certificate does not contain the key', String),
    canBeOff: true,
  },
  tlsCa: {
    ...optional('file of CAs to trust [default: those in --certificate]', String),
    canBeOff: true,
  },
} as const;

/** Who somebody is, for nodes that want to know. */
export const credentialFlags = {
  certificate: optional(
    'speak TLS, with this file of quorate certificates: your own, or authority.crt',
    String,
  ),
  ...tlsFileFlags,
  tlsCluster: optional(
    'cluster that node certificates must name [default: the one in your certificate]',
    String,
  ),
  tlsServerName: optional('host name in the certificate of a proxy that terminates TLS', String),
  secret: optional('what quorate user add printed; safer in QUORATE_SECRET', String),
};

export function timeoutFlag(byDefault: string) {
  return preset(byDefault, 'how long to wait, 30s at most', readTimeout);
}

/** The forms of an answer. */
const outputForms = ['table', 'json', 'raw'] as const;

export type OutputForm = (typeof outputForms)[number];

export const outputFlag = {
  letter: 'o',
  choices: outputForms,
  ...preset('table', 'form of the answer on stdout: table, json or raw', (text) =>
    parseChoice(text, outputForms, 'form of output'),
  ),
} as const;

export const consistencyFlag = {
  letter: 'c',
  choices: consistencyLevels,
  ...preset('QUORUM', 'ONE, TWO, THREE, QUORUM or ALL', parseLevel),
} as const;

/** Flags that say which nodes to ask, and how long to wait. */
export const targetFlags = {
  server: serverFlag,
  zookeeper: nodesOfZookeeperFlag,
  ...credentialFlags,
  timeout: timeoutFlag('2s'),
};

/** Flags of the commands that ask a node. */
export const askFlags = { ...targetFlags, output: outputFlag };

/** Flags of the commands that read or write a key. */
export const keyFlags = {
  ...askFlags,
  consistency: consistencyFlag,
  explain: toggle('show which replicas said what'),
};

/** A key as it was typed; an invalid one is refused before any node is asked. */
export const keyArgument = required('text or a number; hex:00ff for bytes', (text) => {
  parseKey(text);
  return text;
});

/** One key or more. */
export const keysArgument = {
  describe: keyArgument.describe,
  isRequired: true,
  isMany: true,
  read: (given: GivenMany) => given.map((text) => keyArgument.read(text)),
} as const;

/** What keys begin with, as bytes; nothing for all keys. */
export const prefixArgument = optional('what the keys begin with [default: all keys]', (text) =>
  text === '' ? '' : parseKey(text),
);

/** Warns about a prefix that was written as a glob pattern. */
export function warnOfWildcard(prefix: KeySpelling | undefined, warn: Warn): void {
  if (typeof prefix !== 'string' || !prefix.endsWith('*')) return;
  warn(`the * in ${quote(prefix)} is not a wildcard: omit it to match all keys with that prefix`);
}

const limitMax = 999_999_999;

export const limitFlag = optional('how many at most [default: all]', (text) =>
  readWhole(text, '--limit', 1, limitMax),
);

function readTimeout(text: string): number {
  const timeoutMs = parseDuration(text);
  if (timeoutMs <= timeoutMsMax) return timeoutMs;
  throw usageError(`--timeout ${text} is too long: nodes allow 30s at most`);
}
