/**
 * Decides which variables and config keys a command applies, and refuses those that it would ignore.
 *
 * Many commands share an environment or a file, and a job inherits both. They therefore supply only
 * connection, output and node flags: a TTL that was meant for `lock` must not expire the job's puts.
 */
import type { ConfigEntry } from '../../config/config-file.ts';
import { environmentName } from '../../config/settings.ts';
import { similarSetting } from '../../config/suggestion.ts';
import { booleanOf } from '../../model/choices.ts';
import type { Command, Flag, Flags, RefusedSetting } from './command.ts';
import { usageError } from './exit-code.ts';
import { kebab, spellingsOfAll } from './flags.ts';

/** A variable, or a member of the config file. */
export interface Setting extends Pick<ConfigEntry, 'key' | 'value'> {
  /** The variable, or the file, line and key. */
  readonly origin: string;
}

const settableNames: ReadonlySet<string> = new Set(
  `config output explain server zookeeper clusterId timeout consistency
  certificate tlsKey tlsCa tlsCluster tlsServerName secret
  nodes port replicas restart secure mode partitioner replicationFactor clusterName hintLimit
  tombstoneAge startupWindow allowedHosts logLevel dataDir inMemory tempDir join zone host tls users
  insecure auditWrites workers rebuild acceptLostRecords restore zookeeperAuth`.split(/\s+/),
);

/** Whether a variable or a config key may supply the flag. */
export function isSettable(name: string, flag: Flag): boolean {
  return settableNames.has(name) && !flag.isCommandLineOnly;
}

interface ResolvedInput {
  readonly values: Readonly<Record<string, unknown>>;
  /** The flags and arguments that have a value from any source. */
  readonly givenNames: readonly string[];
  /** Those whose value comes from the config file, which a variable would override. */
  readonly configuredNames: readonly string[];
  /** The flag names of all commands. */
  readonly known: readonly string[];
  readonly variables: readonly Setting[];
  readonly entries: readonly Setting[];
}

/** @throws QuorateError CONFIGURATION for a setting that does not apply, or is misspelled. */
export function checkSettings(command: Command, input: ResolvedInput): void {
  const { values, givenNames, configuredNames, known, variables, entries } = input;
  const refused = new Map(Object.entries(refusalsOf(command, values)));
  const isGiven = (name = '', names = givenNames): boolean =>
    names.map(kebab).includes(kebab(name));
  for (const { key, value, origin } of [...variables, ...entries]) {
    const refusal = refused.get(kebab(key));
    if (refusal === undefined || isGiven(key) || isGiven(refusal.overriddenBy)) continue;
    if (isSameValue(String(value), refusal.defaultValue)) continue;
    throw usageError(`${origin} does not apply to ${command.names[0]}: ${refusal.advice}`);
  }
  // Applications have QUORATE_* variables of their own, so only a near miss is refused.
  const candidates = [...spellingsOfAll(command.flags), ...refused.keys()];
  for (const { key, origin } of variables.filter(({ key }) => !known.includes(key))) {
    const similar = similarSetting(key.replace(/^quorate/i, ''), candidates);
    if (similar === undefined || similar === key) continue;
    if (isGiven(similar) && !isGiven(similar, configuredNames)) continue;
    const meant = refused.has(similar) ? `the flag --${similar}` : environmentName(similar);
    throw usageError(`${origin} is unknown, but resembles ${meant}: correct it, or unset it`);
  }
}

/** Refuses the variable and the config key of each flag that is read only from the command line. */
export function refuseAsSettings(flags: Flags): Record<string, RefusedSetting> {
  const refused = Object.entries(flags).filter(([name, flag]) => !isSettable(name, flag));
  return Object.fromEntries(
    refused.map(([name, { isSwitch, defaultValue }]) => [
      kebab(name),
      {
        advice: `remove it, and pass --${kebab(name)} to each command that needs it`,
        defaultValue: isSwitch ? 'false' : defaultValue,
      },
    ]),
  );
}

/** The settings that this invocation would otherwise ignore. */
function refusalsOf(
  { flags, positionals, writes, refusedSettings }: Command,
  values: Readonly<Record<string, unknown>>,
): Record<string, RefusedSetting> {
  const advice = 'remove it to run the command without it';
  const isWriting = writes?.(values) ?? 'dryRun' in flags;
  const hasKeys = 'key' in positionals;
  const names = [
    ...(isWriting ? ['dry-run'] : []),
    ...(isWriting && (hasKeys || 'prefix' in flags) ? writeRestrictions : []),
  ];
  const legacyKeys = { advice: 'remove it, and write the key text:x as x', defaultValue: 'false' };
  return {
    ...Object.fromEntries(names.map((name) => [name, { advice, defaultValue: 'false' }])),
    ...(hasKeys && { 'legacy-keys': legacyKeys }),
    ...refuseAsSettings(flags),
    ...refusedSettings,
  };
}

const writeRestrictions = ['ttl', 'prefix', 'if-absent', 'if-present', 'if-version'];

function isSameValue(text: string, defaultValue: string | RegExp | undefined): boolean {
  if (defaultValue instanceof RegExp) return defaultValue.test(text);
  if (defaultValue === 'false') return booleanOf(text) === false;
  return text.toLowerCase() === defaultValue?.toLowerCase();
}
