import type { Execution } from '../../base/execution.ts';
import type { ExitCode } from './exit-code.ts';
import type { Session } from './session.ts';

/** The raw value of a flag or argument: `undefined` if absent, `false` after `--no-`. */
export type RawArgument = string | false | undefined;

/** The raw values of a variadic argument. */
export type RawArgumentList = readonly string[];

/** Raw command-line values by flag or argument name. */
export type RawArguments = Map<string, RawArgument | RawArgumentList>;

/** One word of a command line. */
export interface Word {
  readonly text: string;
  /** A quoted word is never a flag or a level. */
  readonly isQuoted: boolean;
}

/** The headings under which help lists flags, in display order. */
export const flagGroups = ['Flags', 'Connection', 'Security', 'Storage', 'General'] as const;

export type FlagGroup = (typeof flagGroups)[number];

/** A flag, or a positional argument. */
export interface Flag<Value = unknown> {
  readonly describe: string;
  /** The heading in the help; `Flags` by default. */
  readonly group?: FlagGroup | undefined;
  /** The text that is parsed if the flag is not given. */
  readonly defaultValue?: string;
  /** The short form, such as `s` for `-s`. */
  readonly letter?: string;
  /** Other names of a flag, accepted from every source but not shown in help. */
  readonly aliases?: readonly string[];
  /** Values that shell completion offers. */
  readonly choices?: readonly string[];
  /** Whether the value is comma-separated, so that a config file may give it as an array. */
  readonly isList?: true;
  /** Whether repeating the flag extends its list. Otherwise different values are refused. */
  readonly isRepeatable?: true;
  /** Whether the variable and the config key of this name belong to another command. */
  readonly isCommandLineOnly?: true;
  /** Whether an argument such as `-1` is a number rather than an unknown flag. */
  readonly canBeNegative?: true;
  /** Whether the last argument must come after `--`, because it has flags of its own. */
  readonly followsDashes?: true;
  /** Whether a flag stands alone, without a value. */
  readonly isSwitch?: true;
  /** Whether a flag that takes a value can be turned off with `--no-`. */
  readonly canBeOff?: true;
  /** Whether an argument must be given. */
  readonly isRequired?: true;
  /** Whether the last argument is variadic. */
  readonly isMany?: true;
  /** Parses the raw value. @throws QuorateError CONFIGURATION */
  read(given: RawArgument | RawArgumentList): Value;
}

/** Flags or arguments by name; the name `dataDir` is typed as `--data-dir`. */
export type Flags = Readonly<Record<string, Flag>>;

/** The parsed values of a set of flags or arguments. */
export type ValuesOf<Of extends Flags> = {
  readonly [Name in keyof Of]: ReturnType<Of[Name]['read']>;
};

/** A variable or config key that a command cannot apply. */
export interface RefusedSetting {
  readonly advice: string;
  /** A flag or argument that takes the setting's place. If it is given, the setting is accepted. */
  readonly overriddenBy?: string;
  /** The values that the command satisfies anyway, and which it therefore accepts. */
  readonly defaultValue?: string | RegExp | undefined;
}

/** A CLI or console command. */
export interface Command {
  /** Its name, then its aliases. */
  readonly names: readonly [string, ...string[]];
  readonly describe: string;
  /** The positional arguments, in their order. */
  readonly positionals: Flags;
  readonly flags: Flags;
  /** Sample command lines with descriptions; `$0` stands for the program. */
  readonly examples: readonly (readonly [line: string, meaning: string])[];
  /** The closing paragraph of the help text. */
  readonly notes: string | (() => string);
  /** Settings of other commands that users may expect to apply here, by kebab-case name. */
  readonly refusedSettings?: Readonly<Record<string, RefusedSetting>>;
  /** What to do after an unknown outcome, if the command changes something other than a key. */
  readonly uncertainAdvice?: string;
  /** Whether these values make the command write. Only commands without `--dry-run` declare it. */
  writes?(values: Readonly<Record<string, unknown>>): boolean;
  /** The flags that these values leave without effect, and which are refused if they are typed. */
  unusedFlags?(values: Readonly<Record<string, unknown>>): UnusedFlags;
  /**
   * Returns the exit code. The caller reports thrown errors to the user.
   *
   * @param execution a command that can fail after a write runs its writes through this.
   * @param typed the flags and arguments as the user typed them, without variables and defaults.
   */
  run(
    values: Readonly<Record<string, unknown>>,
    session: Session,
    execution: Execution,
    typed?: RawArguments,
  ): Promise<ExitCode> | ExitCode;
}

/** By flag name: the end of the sentence "--flag has no effect …", or `false` if the flag applies. */
type UnusedFlags = Readonly<Record<string, string | false>>;

type NoFlags = Readonly<Record<never, Flag>>;

interface CommandDefinition<Positionals extends Flags, Options extends Flags>
  extends Pick<Command, 'names' | 'describe'>,
    Partial<Pick<Command, 'examples' | 'notes' | 'refusedSettings' | 'uncertainAdvice'>> {
  readonly positionals?: Positionals;
  readonly flags?: Options;
  readonly writes?: (values: ValuesOf<Positionals & Options>) => boolean;
  readonly unusedFlags?: (values: ValuesOf<Positionals & Options>) => UnusedFlags;
  readonly run: (
    values: ValuesOf<Positionals & Options>,
    session: Session,
    execution: Execution,
    typed?: RawArguments,
  ) => Promise<ExitCode> | ExitCode;
}

/** Defines a command, inferring the parameter type of `run` from its flags and arguments. */
export function defineCommand<Positionals extends Flags = NoFlags, Options extends Flags = NoFlags>(
  definition: CommandDefinition<Positionals, Options>,
): Command {
  return {
    positionals: {},
    flags: {},
    examples: [],
    notes: '',
    ...definition,
    run: (values, ...rest) => definition.run(values as ValuesOf<Positionals & Options>, ...rest),
  };
}
