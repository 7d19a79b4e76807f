/**
 * Compares two versions of the exported types by compiling a program of assignability checks, so
 * moved files and renamed internal types make no difference.
 *
 * Every export and member must still exist. A type that programs construct must accept every
 * released value. Every other type, function and class must be usable as the released one. The
 * result of a function or method must not gain required methods, which wrappers and fakes lack.
 */
import assert from 'node:assert/strict';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { checkout, execute } from '../../support/cli/installation.ts';
import { temporaryFolder } from '../../support/processes.ts';
import { type Declarations, type Exported, exportsOf } from './declarations.ts';

const constructedByPrograms =
  /(Options|Condition|Request|Level|Mode|Code)$|^(Key|AnyValue|ListRange|WatchRange)$/;
const implementedByPrograms = /^(Codec|KeyView)$/;

/** Each check evaluates to the names of the offending members, or to `never`. */
const checkTypes = `
type Removed<Old, New> = Exclude<keyof Old, keyof New>;
type Narrowed<Old, New> = [Old] extends [New] ? never : Unsatisfied<Old, New> | 'itself';
type Unsatisfied<Old, New> = { [K in keyof New]-?: Old extends Pick<New, K> ? never : K }[keyof New];
type ChangedMembers<Old, New> = {
  [K in keyof Old & keyof New]: [New[K]] extends [Old[K]] ? never : K;
}[Exclude<keyof Old & keyof New, 'prototype'>];
type Changed<Old, New> = [New] extends [Old] ? never
  : [ChangedMembers<Old, New>] extends [never] ? 'itself' : ChangedMembers<Old, New>;
type Result<F> = F extends (...args: any) => infer R ? NonNullable<Awaited<R>> : {};
type Methods<T, K extends keyof T = keyof T> = K extends unknown ? (T[K] extends Function ? K : never) : never;
type Gained<Old, New> = Exclude<Methods<Result<New>>, keyof Result<Old>> & string;
type Extended<Old, New> = Gained<Old, New> | {
  [K in keyof Old & keyof New & string]: \`\${K}.\${Gained<Old[K], New[K]>}\`;
}[keyof Old & keyof New & string];`;

type Check = 'Removed' | 'Narrowed' | 'Changed' | 'ChangedMembers' | 'Extended';

function checksOf(
  subpath: string,
  { name, keyword }: Exported,
  isValue: boolean,
): readonly Check[] {
  if (!isValue && constructedByPrograms.test(name)) return ['Removed', 'Narrowed'];
  // Generated stubs follow the protocol, whose field types `buf breaking` checks.
  if (subpath === './grpc') return ['Removed'];
  if (implementedByPrograms.test(name)) return ['Removed', 'Narrowed', 'Changed', 'Extended'];
  // A private constructor makes a class unassignable as a whole.
  return ['Removed', isValue && keyword === 'class' ? 'ChangedMembers' : 'Changed', 'Extended'];
}

function statementsFor(released: Declarations, current: Declarations) {
  return Object.entries(released.entries).flatMap(([subpath, path]) => {
    const modules = [`released/${path}`, `current/${current.entries[subpath]}`].map(
      (file) => `import('./${file.replace(/\.d\.ts$/, '.js')}')`,
    );
    return exportsOf(released.files, path).flatMap((exported) => {
      const { name, keyword, isGeneric } = exported;
      const meanings = keyword === 'class' ? [true, false] : [/const|function/.test(keyword)];
      return meanings.flatMap((isValue) => {
        const types = modules.map((module) =>
          isValue ? `typeof ${module}.${name}` : `${module}.${name}${isGeneric ? '<string>' : ''}`,
        );
        return checksOf(subpath, exported, isValue).map((check) => ({
          label: `type ${subpath} ${name} ${check.replace('Members', '').toLowerCase()}`,
          code: `(null! as \`\${${check}<${types.join(', ')}> & string}\`) satisfies never;`,
        }));
      });
    });
  });
}

/** Returns one line per incompatibility, such as `type ./client PutOptions removed ttlMs`. */
export async function compareTypes(
  released: Declarations,
  current: Declarations,
): Promise<readonly string[]> {
  const statements = statementsFor(released, current);
  const program = [...statements.map(({ code }) => code), checkTypes].join('\n');
  const errors = await compile({
    released: withCurrentErrorCodes(released, current),
    current: current.files,
    '.': { 'check.ts': program },
  });
  return errors.flatMap((error) => {
    const statement = statements[Number(/^check\.ts\((\d+)/.exec(error)?.[1]) - 1];
    assert.ok(statement, error);
    const members = /Type '(".+")' does not satisfy/.exec(error)?.[1]?.match(/[\w.]+/g) ?? [error];
    return members.map((member) => `${statement.label} ${member}`);
  });
}

/**
 * The set of error codes may grow. Adding the current codes to the released union keeps a new code
 * from being reported as a change of every method; a removed code is still reported.
 */
function withCurrentErrorCodes(
  released: Declarations,
  current: Declarations,
): Declarations['files'] {
  const client = `current/${current.entries['./client']}`.replace(/\.d\.ts$/, '.js');
  return Object.fromEntries(
    Object.entries(released.files).map(([path, text]) => {
      const codes = `import('${relative(dirname(`released/${path}`), client)}').QuorateErrorCode`;
      return [path, text.replace('export type QuorateErrorCode =', `$& ${codes} |`)];
    }),
  );
}

/** TypeScript cannot relate two copies of a generic conditional type, so compare its branches. */
function flattenConditionalTypes(text: string): string {
  return text.replace(/= \w+ extends \w+ \? (\w+) : (\w+);/g, '= $1 | $2;');
}

/** Type-checks `check.ts` among the given folders of files, and returns the errors. */
async function compile(folders: Record<string, Declarations['files']>): Promise<readonly string[]> {
  const project = temporaryFolder();
  try {
    for (const [folder, files] of Object.entries(folders)) {
      for (const [path, text] of Object.entries(files)) {
        const file = join(project.path, folder, path);
        mkdirSync(dirname(file), { recursive: true });
        writeFileSync(file, flattenConditionalTypes(text));
      }
    }
    symlinkSync(join(checkout, 'node_modules'), join(project.path, 'node_modules'));
    const flags =
      '--noEmit --strict --skipLibCheck --noErrorTruncation --module nodenext --lib esnext --types node';
    const { code, stdout, stderr } = await execute(project.path, [
      'node_modules/.bin/tsc',
      ...flags.split(' '),
      'check.ts',
    ]);
    const errors = stdout.match(/^\S.*/gm) ?? [];
    assert.ok(code === 0 || errors.length > 0, stderr);
    return errors;
  } finally {
    project.remove();
  }
}
