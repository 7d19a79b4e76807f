/** Renders the client API from the compiler's declaration files, which have a regular layout. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { exportsOf, readDeclarations } from '../../test/compatibility/surface/declarations.ts';
import { repositoryRoot } from '../../test/support/docs/pages.ts';
import { fence, headingLink, page, prose } from './markdown.ts';

interface Declaration {
  readonly name: string;
  readonly comment: string;
  readonly source: string;
}

/** An optional doc comment, an unindented line, and its indented or closing continuation lines. */
const declarationPattern = /^(?:\/\*\*((?:(?!\*\/)[\s\S])*)\*\/\n)?([\w[].*(?:\n[ }\])].*)*)/gm;
const modifiers = /^((export|declare|class|const|function|interface|type|static|readonly|get) )*/;

export function clientPage(): string {
  const { entries, files } = readDeclarations(repositoryRoot);
  const declared = Object.keys(files)
    .filter((path) => !path.includes('/generated/'))
    .flatMap((path) => parse(readFileSync(join(repositoryRoot, path), 'utf8')));
  const modules = Object.entries(entries)
    .filter(([subpath]) => subpath !== '.' && subpath !== './grpc')
    .map(([subpath, path]) => ({
      title: `quorate${subpath.slice(1)}`,
      exported: [...new Set(exportsOf(files, path).map(({ name }) => name))].sort().map((name) => {
        const found = findDeclaration(declared, name);
        assert(found, `no declaration found for ${name}`);
        return found;
      }),
    }));
  return page('Client API', 'src/client and src/testing', [
    `Start with ${headingLink('QuorateClient')} or the [client guide](../develop/typed-client.md). ` +
      '`quorate/grpc` exports the stubs of the [gRPC API](grpc-api.md).',
    ...modules.flatMap(({ title, exported }) => [
      `## ${title}`,
      exported.length > 1 ? exported.map(({ name }) => headingLink(name)).join(', ') : '',
      ...exported.flatMap(section),
    ]),
    '## Supporting types',
    'Other types that the signatures above refer to.',
    ...supportingTypes(
      modules.flatMap(({ exported }) => exported),
      declared,
    ).flatMap(section),
  ]);
}

function parse(text: string): readonly Declaration[] {
  return [...text.matchAll(declarationPattern)].flatMap(([, comment = '', source = '']) => {
    const name = /^\w+/.exec(source.replace(modifiers, ''))?.[0];
    if (name === undefined || /^(import|private) /.test(source)) return [];
    return [{ name, comment, source: source.replace(/^(export )?(declare )?/, '') }];
  });
}

/** The page refers to declarations by name alone, so only overloads of a function may share one. */
function findDeclaration(declared: readonly Declaration[], name: string): Declaration | undefined {
  const [first, ...others] = declared.filter((each) => each.name === name);
  const isOverload = ({ source }: Declaration) => source.startsWith('function ');
  assert(others.every(isOverload), `several declarations are named ${name}: rename all but one`);
  if (first === undefined || others.length === 0) return first;
  return { ...first, source: [first, ...others].map(({ source }) => source).join('\n') };
}

function supportingTypes(
  exported: readonly Declaration[],
  declared: readonly Declaration[],
): readonly Declaration[] {
  const reached = new Set(exported);
  for (const { source } of reached) {
    for (const name of source.replace(/\/\*\*.*?\*\//gs, '').match(/\b[A-Z]\w+/g) ?? []) {
      const found = findDeclaration(declared, name);
      if (found !== undefined) reached.add(found);
    }
  }
  return [...reached].slice(exported.length);
}

function section({ name, comment, source }: Declaration): readonly string[] {
  const introduction = [`### ${name}`, renderComment(comment)];
  if (!source.startsWith('class ')) return [...introduction, fence('ts', source)];
  // The header ends at the last unindented line that opens a block.
  const [, header = '', body = ''] = /^([\s\S]*^\S.*) \{\n([\s\S]*)\n\}$/m.exec(source) ?? [];
  const members = parse(body.replace(/^ {4}/gm, ''));
  return [
    ...introduction,
    fence('ts', header),
    ...members.flatMap((member, index) => [
      members[index - 1]?.name === member.name ? '' : `#### ${name}.${member.name}`,
      fence('ts', member.source),
      renderComment(member.comment),
    ]),
  ];
}

function renderComment(comment: string): string {
  return comment
    .replace(/^ \* ?/gm, '')
    .replace(/\{@link\s+(.+?)\}/g, '`$1`')
    .replace(/\s*@param (\w+)/g, '\n\n`$1`:')
    .replace(/\s*@returns/g, '\n\nReturns')
    .replace(/\s*@throws/g, '\n\nThrows')
    .trim()
    .split('\n\n')
    .map((block) =>
      block.startsWith('    ') ? fence('ts', block.replace(/^ {4}/gm, '')) : prose(block),
    )
    .join('\n\n');
}
