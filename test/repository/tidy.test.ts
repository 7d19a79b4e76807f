/**
 * Style rules that the compiler and linter cannot enforce. Each rule is a pure function from files
 * to findings that name the fix. Each also runs on deliberately bad files, to prove that it can
 * fail.
 */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, relative, sep } from 'node:path';
import { describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { types } from 'node:util';
import { defaultCapacity } from '../../src/base/capacity-limits.ts';
import { skipWithoutTool } from '../support/requirements.ts';
import { forbiddenImports, layerOrder, packageHomes, purePath } from './layers.ts';

const require = createRequire(import.meta.url);

/** APIs restricted to runtime/, and their replacements elsewhere. */
const ambient: readonly { readonly pattern: RegExp; readonly instead: string }[] = [
  { pattern: /\bset(Timeout|Interval|Immediate)\b/, instead: 'Clock.schedule' },
  { pattern: /\bAbortSignal\s*\.\s*timeout\b/, instead: 'Clock.schedule' },
  { pattern: /\bDate\s*\.\s*now\b|\bnew Date\(\s*\)/, instead: 'Clock.realtimeMs' },
  { pattern: /\bperformance\s*\.|\bhrtime\b/, instead: 'Clock.monotonicMs' },
  { pattern: /\bMath\s*\.\s*random\b/, instead: 'Random.fraction' },
  { pattern: /\b(randomBytes|randomUUID|randomInt|getRandomValues)\b/, instead: 'Random.uint64' },
];

const sourceLinesMax = 800;
const vagueFolders = ['utils', 'common', 'helpers', 'services', 'managers'];

/** A text file. The path is relative to the checked folder and uses forward slashes. */
interface SourceFile {
  readonly path: string;
  readonly text: string;
}

/** One message per violation, starting with file:line. */
type Findings = readonly string[];

interface Import {
  readonly line: number;
  readonly specifier: string;
}

/** Blanks comments, and string literals if `strings` is set, preserving line numbers. */
function blank(text: string, strings: boolean): string {
  const tokens =
    /"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\.|[^`\\])*`|\/\/[^\n]*|\/\*[\s\S]*?\*\//g;
  return text.replace(tokens, (token) =>
    strings || token.startsWith('/') ? token.replace(/[^\n]/g, ' ') : token,
  );
}

function lineAt(text: string, index: number): number {
  return text.slice(0, index).split('\n').length;
}

/** Findings for each line that a pattern matches. */
function findLines(
  file: SourceFile,
  text: string,
  pattern: RegExp,
  sentence: (matched: string) => string,
): Findings {
  return text.split('\n').flatMap((line, index) => {
    const matched = pattern.exec(line)?.[0];
    return matched === undefined ? [] : [`${file.path}:${index + 1} ${sentence(matched)}`];
  });
}

function importsOf(text: string): readonly Import[] {
  const code = blank(text, false);
  const quoted = `['"]([^'"\\n]+)['"]`;
  const pattern = new RegExp(
    `^(?:import|export)\\b[^'"\`;]*?\\bfrom\\s*${quoted}|^import\\s*${quoted}|\\bimport\\(\\s*${quoted}`,
    'gm',
  );
  return [...code.matchAll(pattern)].map((match) => {
    const specifier = match[1] ?? match[2] ?? match[3] ?? '';
    return { specifier, line: lineAt(code, match.index + match[0].lastIndexOf(specifier)) };
  });
}

/** Resolves a relative import to its path in src/, or to `generated/...`. */
function resolveImport(path: string, specifier: string): string {
  const resolved = join('src', dirname(path), specifier).split(sep).join('/');
  return resolved.startsWith('src/') ? resolved.slice('src/'.length) : resolved;
}

function folderOf(path: string): string {
  return path.split('/')[0] ?? '';
}

function layers(files: readonly SourceFile[]): Findings {
  const layerOf = (path: string) => layerOrder.indexOf(dirname(path));
  const matches = (path: string, pattern: string) => new RegExp(`^(${pattern})`).test(path);
  return files.flatMap(({ path, text }) => {
    if (layerOf(path) === -1)
      return [`${path}:1 is in an unknown folder: add it to test/repository/layers.ts`];
    return importsOf(text)
      .filter(({ specifier }) => specifier.startsWith('.'))
      .map(({ specifier, line }) => ({ line, target: resolveImport(path, specifier) }))
      .filter(
        ({ target }) =>
          layerOf(target) > layerOf(path) ||
          forbiddenImports.some(([from, to]) => matches(path, from) && matches(target, to)),
      )
      .map(
        ({ target, line }) =>
          `${path}:${line} may not import ${target}: declare an interface beside its consumer`,
      );
  });
}

function packages(files: readonly SourceFile[]): Findings {
  return files.flatMap((file) =>
    importsOf(file.text)
      .filter(({ specifier }) => !specifier.startsWith('.') && !specifier.startsWith('node:'))
      .flatMap(({ specifier, line }) => {
        const name = /^(@[^/]+\/)?[^/]+/.exec(specifier)?.[0] ?? specifier;
        const homes = packageHomes[name];
        if (homes === undefined) {
          return [
            `${file.path}:${line} ${name} is not in the table of packages: wrap it in one place`,
          ];
        }
        if (homes.some((home) => file.path.startsWith(home))) return [];
        return [
          `${file.path}:${line} ${name} belongs to ${homes.join(', ')}: use its wrapper there`,
        ];
      }),
  );
}

/**
 * Finds default imports of CommonJS modules compiled from ES modules. Node wraps the default export
 * once more than vitest and bundlers do, so such an import breaks in one of them.
 */
function ambiguousDefaults(files: readonly SourceFile[]): Findings {
  return files.flatMap((file) =>
    [...blank(file.text, false).matchAll(/^import +(?!type\b)\w+[^'";]* from '([^'.][^']*)'/gm)]
      .filter(([, specifier = '']) => {
        const loaded: unknown = require(specifier);
        const isCompiled = typeof loaded === 'object' && loaded !== null && 'default' in loaded;
        return isCompiled && !types.isModuleNamespaceObject(loaded);
      })
      .map(({ index, 1: specifier }) => {
        const line = lineAt(file.text, index);
        return `${file.path}:${line} the default import of ${specifier} differs between Node and vitest: import a name`;
      }),
  );
}

function purity(files: readonly SourceFile[]): Findings {
  return files
    .filter(({ path }) => purePath.test(path))
    .flatMap((file) => [
      ...findLines(
        file,
        blank(file.text, true),
        /\b(async|await)\b/,
        (word) => `"${word}" in a pure file: decide here, act in a shell that calls this`,
      ),
      ...importsOf(file.text)
        .filter(({ specifier }) => specifier.startsWith('node:'))
        .map(
          ({ specifier, line }) =>
            `${file.path}:${line} ${specifier} in a pure file: hand in what it gives`,
        ),
    ]);
}

function cycles(files: readonly SourceFile[]): Findings {
  const edges = new Map(
    files.map((file) => [
      file.path,
      importsOf(file.text)
        .filter(({ specifier }) => specifier.startsWith('.'))
        .map(({ specifier }) => resolveImport(file.path, specifier)),
    ]),
  );
  const findings: string[] = [];
  const finished = new Set<string>();
  const visit = (path: string, trail: readonly string[]): void => {
    const start = trail.indexOf(path);
    if (start !== -1) {
      const cycle = [...trail.slice(start), path].join(' -> ');
      findings.push(`${path}:1 is in a cycle of imports, move what they share down: ${cycle}`);
      return;
    }
    if (finished.has(path)) return;
    for (const next of edges.get(path) ?? []) visit(next, [...trail, path]);
    finished.add(path);
  };
  for (const path of edges.keys()) visit(path, []);
  return findings;
}

function size(files: readonly SourceFile[]): Findings {
  return files
    .map(({ path, text }) => ({ path, lines: text.trimEnd().split('\n').length }))
    .filter(({ lines }) => lines > sourceLinesMax)
    .map(
      ({ path, lines }) =>
        `${path}:${sourceLinesMax + 1} has ${lines} lines, at most ${sourceLinesMax}: split it by concept`,
    );
}

function names(files: readonly SourceFile[]): Findings {
  return files.flatMap(({ path }) => {
    const findings: string[] = [];
    const parts = path.split('/');
    const vague = parts.find((part) => vagueFolders.includes(part));
    if (vague !== undefined) findings.push(`${path}:1 "${vague}" says nothing: name the concept`);
    const kebab =
      /^[a-z0-9]+(-[a-z0-9]+)*(\.timed)?(\.exclusive|\.isolated)?(\.slow|\.long)?(\.test|\.check|\.d)?(\.[a-z]+)?$/;
    const other = parts.find((part) => !kebab.test(part));
    if (other !== undefined) findings.push(`${path}:1 "${other}" is not kebab-case: rename it`);
    return findings;
  });
}

function unfinished(files: readonly SourceFile[]): Findings {
  const marks = new RegExp(`\\b(${['TO' + 'DO', 'FIX' + 'ME', 'XX' + 'X'].join('|')})\\b`);
  return files.flatMap((file) =>
    findLines(file, file.text, marks, (mark) => `${mark}: do it, or open an issue and delete this`),
  );
}

function ambientUse(files: readonly SourceFile[]): Findings {
  return files
    .filter(({ path }) => folderOf(path) !== 'runtime')
    .flatMap((file) =>
      ambient.flatMap(({ pattern, instead }) =>
        findLines(
          file,
          blank(file.text, true),
          pattern,
          (used) => `"${used}" cannot be replayed: take a Clock or Random and use ${instead}`,
        ),
      ),
    );
}

/** These use a default only as a fixed limit of the protocol, or if the caller passes none. */
const fixedLimitUsers = ['wire/codecs/entry-proto.ts', 'server/api/request/response-quota.ts'];

function directLimits(files: readonly SourceFile[]): Findings {
  const names = Object.keys(defaultCapacity).join('|');
  const pattern = new RegExp(`import {[^}]*\\b(${names})\\b[^}]*} from '[^']*/limits.ts'`);
  return files.flatMap(({ path, text }) => {
    const name = pattern.exec(text)?.[1];
    if (name === undefined || folderOf(path) === 'base' || fixedLimitUsers.includes(path))
      return [];
    return `${path}:1 imports ${name}, which the simulator cannot shrink: use CapacityLimits`;
  });
}

function headers(files: readonly SourceFile[]): Findings {
  return files
    .filter(({ text }) => {
      if (text.startsWith('/**')) return false;
      const first = /^export /m.exec(text);
      return first === null || !text.slice(0, first.index).trimEnd().endsWith('*/');
    })
    .map(
      ({ path }) =>
        `${path}:1 has neither a header comment nor one on its first export: say why it exists`,
    );
}

function sleeping(files: readonly SourceFile[]): Findings {
  return files
    .filter(({ path }) => !/^(integration|nemesis|support)\//.test(path))
    .flatMap((file) =>
      findLines(
        file,
        blank(file.text, true),
        /\bsetTimeout\s*\(|\bnode:timers\b/,
        () => 'waits in real time: use the simulated clock, or move it to test/integration',
      ),
    );
}

/** fast-check reports a failure through its promise, so a property that nothing awaits cannot fail its test. */
function floatingProperties(files: readonly SourceFile[]): Findings {
  return files.flatMap((file) =>
    findLines(
      file,
      blank(file.text, true),
      /(?<!\b(await|return) )\bfc\.(assert|check)\(/,
      () => 'does not wait for its property: add await',
    ),
  );
}

function machinePaths(files: readonly SourceFile[]): Findings {
  const pattern = new RegExp(`(^|[\\s"'\`(=:<])/${'wo'}rk/|/${'ro'}ot/`);
  return files.flatMap((file) =>
    findLines(file, file.text, pattern, () => 'names a path of one machine: make it relative'),
  );
}

function lockFile(files: readonly SourceFile[]): Findings {
  return files.flatMap((file) =>
    findLines(
      file,
      file.text,
      /^\s*"resolved": /,
      () => 'names a registry: run npm install with the .npmrc of this repository',
    ),
  );
}

const root = fileURLToPath(new URL('../../..', import.meta.url));

/** The TypeScript files under a folder, with relative paths. */
function readFolder(folder: string): readonly SourceFile[] {
  return readdirSync(join(root, folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && /\.tsx?$/.test(entry.name))
    .map((entry) => join(entry.parentPath, entry.name))
    .map((path) => ({
      path: relative(join(root, folder), path).split(sep).join('/'),
      text: readFileSync(path, 'utf8'),
    }));
}

/** The text files tracked by git, or `undefined` outside a git checkout. */
function readTracked(): readonly SourceFile[] | undefined {
  if (!existsSync(join(root, '.git')) || skipWithoutTool('git')) return undefined;
  return execFileSync('git', ['ls-files', '-z'], { cwd: root, encoding: 'utf8' })
    .split('\0')
    .filter(
      (path) => path !== '' && !/\.(binpb|png|gz)$/.test(path) && existsSync(join(root, path)),
    )
    .map((path) => ({ path, text: readFileSync(join(root, path), 'utf8') }));
}

const src = readFolder('src');
const test = readFolder('test');
const bench = readFolder('bench');
const tools = readFolder('tools');
const dashboard = readFolder('dashboard');
const tracked = readTracked();
const lock = [
  { path: 'package-lock.json', text: readFileSync(join(root, 'package-lock.json'), 'utf8') },
];

interface Rule {
  readonly name: string;
  readonly check: (files: readonly SourceFile[]) => Findings;
  readonly files: readonly SourceFile[] | undefined;
  /** Bad files, each of which must produce exactly one finding. */
  readonly planted: readonly SourceFile[];
}

const rules: readonly Rule[] = [
  {
    name: 'imports in src follow the layer order',
    check: layers,
    files: src,
    planted: [
      { path: 'base/bad.ts', text: "import { a } from '../model/ring.ts';" },
      { path: 'model/bad.ts', text: "import {\n  a,\n} from '../runtime/clock.ts';" },
      {
        path: 'server/repair/bad.ts',
        text: "import type { A } from '../coordinator/coordinator.ts';",
      },
      { path: 'server/coordinator/bad.ts', text: "export { a } from '../../../generated/a.ts';" },
      { path: 'cli/bad.ts', text: "const a = await import('../server/api/server.ts');" },
      { path: 'client/bad.ts', text: "import '../server/node/node.ts';" },
      {
        path: 'server/api/bad.ts',
        text: "import type { A } from '../coordinator/coordinator.ts';",
      },
      { path: 'server/peers/transport/bad.ts', text: "import '../../node/engine.ts';" },
      { path: 'novelty/bad.ts', text: 'export const a = 1;' },
    ],
  },
  {
    name: 'each package is used only where it is wrapped',
    check: packages,
    files: src,
    planted: [
      { path: 'coordinator/bad.ts', text: "import { Metadata } from '@grpc/grpc-js';" },
      { path: 'healing/bad.ts', text: "import { open } from 'lmdb';" },
      { path: 'cluster/static.ts', text: "import zookeeper from 'node-zookeeper-client';" },
      { path: 'cli/bad.ts', text: "import leftPad from 'left-pad/index.js';" },
    ],
  },
  {
    name: 'default imports mean the same to Node, vitest and bundlers',
    check: ambiguousDefaults,
    files: src,
    planted: [
      { path: 'storage/bad.ts', text: "import sortedBtree from 'sorted-btree';" },
      { path: 'storage/bad.ts', text: "import sortedBtree, { EmptyBTree } from 'sorted-btree';" },
    ],
  },
  {
    name: 'records, rings, levels and the cores are pure',
    check: purity,
    files: src,
    planted: [
      { path: 'server/coordinator/quorum/read-core.ts', text: 'async function read() {}' },
      { path: 'server/coordinator/plan/replica-plan.ts', text: 'const a = await b;' },
      { path: 'model/bad.ts', text: "import { createHash } from 'node:crypto';" },
    ],
  },
  {
    name: 'imports have no cycles',
    check: cycles,
    files: [...src, ...bench, ...tools, ...dashboard],
    planted: [{ path: 'model/bad.ts', text: "import { a } from './bad.ts';" }],
  },
  {
    name: `no source file is longer than ${sourceLinesMax} lines`,
    check: size,
    files: [...src, ...bench, ...tools, ...dashboard],
    planted: [{ path: 'node/bad.ts', text: 'a;\n'.repeat(sourceLinesMax + 1) }],
  },
  {
    name: 'files and folders have descriptive kebab-case names',
    check: names,
    files: [...src, ...test, ...bench, ...tools, ...dashboard],
    planted: [
      { path: 'utils/bad.ts', text: '' },
      { path: 'model/helpers/bad.ts', text: '' },
      { path: 'model/badName.ts', text: '' },
      { path: 'Ring/bad.ts', text: '' },
    ],
  },
  {
    name: 'nothing is marked as unfinished',
    check: unfinished,
    files: tracked,
    planted: [{ path: 'src/model/bad.ts', text: `// ${'TO' + 'DO'}: later` }],
  },
  {
    name: 'time and randomness come only from runtime',
    check: ambientUse,
    files: src,
    planted: [
      'setTimeout(tick, 10);',
      'globalThis.setInterval(tick, 10);',
      "import { setTimeout as sleep } from 'node:timers/promises';",
      'const nowMs = Date.now();',
      'const now = new Date();',
      'const start = performance.now();',
      'const signal = AbortSignal.timeout(10);',
      'const chance = Math.random();',
      "import { randomBytes } from 'node:crypto';",
    ].map((text) => ({ path: 'cluster/bad.ts', text })),
  },
  {
    name: 'capacity limits are injected',
    check: directLimits,
    files: src,
    planted: [{ path: 'server/bad.ts', text: "import { linkBytesMax } from '../base/limits.ts';" }],
  },
  {
    name: 'every source file says why it exists',
    check: headers,
    files: [...src, ...bench, ...tools, ...dashboard],
    planted: [
      { path: 'model/bad.ts', text: 'export const a = 1;' },
      {
        path: 'model/bad.ts',
        text: "import { b } from './b.ts';\n\nexport const a = b;\n/** b */",
      },
    ],
  },
  {
    name: 'tests outside integration, nemesis and support do not sleep',
    check: sleeping,
    files: test,
    planted: [{ path: 'unit/bad.test.ts', text: 'await new Promise((r) => setTimeout(r, 10));' }],
  },
  {
    name: 'tests wait for their properties',
    check: floatingProperties,
    files: test,
    planted: [{ path: 'unit/bad.test.ts', text: 'fc.assert(property);' }],
  },
  {
    name: 'no file contains a machine-specific path',
    check: machinePaths,
    files: tracked,
    planted: [
      { path: 'docs/bad.md', text: `see /${'wo'}rk/main` },
      { path: 'docs/bad.md', text: `"/${'ro'}ot/.npmrc"` },
    ],
  },
  {
    name: 'the lock file names no registry',
    check: lockFile,
    files: lock,
    planted: [
      { path: 'package-lock.json', text: '      "resolved": "https://example.com/a.tgz",' },
    ],
  },
];

describe('the source', () => {
  for (const { name, check, files } of rules) {
    it(name, { skip: files === undefined && 'needs a git checkout' }, () => {
      const findings = check(files ?? []);
      assert.ok(findings.length === 0, `\n${findings.join('\n')}`);
    });
  }
});

it('the lock file has an integrity hash for every package, whatever its platform', () => {
  const { packages } = JSON.parse(lock[0]?.text ?? '');
  const unverified = Object.keys(packages).filter((path) => path && !packages[path].integrity);
  assert.deepEqual(unverified, []);
});

describe('the style checker', () => {
  for (const { name, check, planted } of rules) {
    it(`detects violations of "${name}"`, () => {
      for (const file of planted) {
        const findings = check([file]);
        assert.equal(findings.length, 1, `found ${findings.length} in: ${file.text.slice(0, 100)}`);
        assert.match(findings[0] ?? '', /^\S+:\d+ /);
      }
    });
  }

  it('reports the correct line of a multi-line import', () => {
    const text = "/** Header. */\nimport {\n  a,\n} from '../server/api/a.ts';\n";
    assert.match(layers([{ path: 'model/bad.ts', text }])[0] ?? '', /^model\/bad\.ts:4 /);
  });

  it('ignores comments and string literals', () => {
    const text = "/** Never Date.now(). */\nconst a = 'setTimeout(b)'; // Math.random()\n";
    assert.deepEqual(ambientUse([{ path: 'model/good.ts', text }]), []);
  });

  it('accepts permitted imports', () => {
    const file = {
      path: 'server/repair/good.ts',
      text: "import type { A } from '../protocol/ports.ts';\nimport { b } from './b.ts';\n",
    };
    assert.deepEqual([...layers([file]), ...packages([file])], []);
  });

  it('finds a cycle of several files', () => {
    const files = [
      { path: 'model/a.ts', text: "import './b.ts';" },
      { path: 'model/b.ts', text: "import './c.ts';" },
      { path: 'model/c.ts', text: "import './a.ts';" },
    ];
    assert.match(
      cycles(files)[0] ?? '',
      /model\/a\.ts -> model\/b\.ts -> model\/c\.ts -> model\/a\.ts/,
    );
  });
});
