/** Checks relative links and anchors in the manual, and pages cited by source and deployment files. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { it } from 'node:test';
import { type Page, readPages, repositoryRoot } from '../support/docs/pages.ts';

const pages = readPages();

function withoutFences(text: string): string {
  return text.replace(/^ *(```+|~~~+).*?^ *\1 *$/gms, '');
}

/** The anchors that GitHub generates for a page's headings. */
function anchorsOf(text: string): ReadonlySet<string> {
  const anchors = new Set<string>();
  for (const [, heading = ''] of withoutFences(text).matchAll(/^#+ (.*)$/gm)) {
    const slug = heading
      .toLowerCase()
      .replace(/\]\(.*?\)|[^\p{L}\p{N}_ -]/gu, '')
      .replaceAll(' ', '-');
    let anchor = slug;
    for (let repeat = 1; anchors.has(anchor); repeat++) anchor = `${slug}-${repeat}`;
    anchors.add(anchor);
  }
  return anchors;
}

function resolves(from: Page, link: string): boolean {
  const [file = '', anchor] = decodeURI(link).split('#');
  if (file === '') return anchorsOf(from.text).has(anchor ?? '');
  const target = join(repositoryRoot, dirname(from.path), file);
  if (!existsSync(target)) return false;
  return anchor === undefined || anchorsOf(readFileSync(target, 'utf8')).has(anchor);
}

function brokenLinks(page: Page): readonly string[] {
  const prose = withoutFences(page.text).replace(/`[^`\n]*`/g, '');
  return [...prose.matchAll(/(?:\]\(|^\[.+\]: |\b(?:href|src|srcset)=")([^\s)"]+)/gm)]
    .map(([, link = '']) => link)
    .filter((link) => !/^[a-z]+:/.test(link) && !resolves(page, link));
}

it('resolves every link and anchor in the manual', () => {
  const broken = pages.flatMap((page) => brokenLinks(page).map((link) => `${page.path}: ${link}`));
  assert.deepEqual(broken, []);
});

it('resolves every page cited by source, alerts and units', () => {
  const broken = ['src', 'dashboard', 'deploy', 'proto', 'scripts']
    .flatMap((folder) =>
      readdirSync(join(repositoryRoot, folder), { recursive: true, withFileTypes: true }),
    )
    .filter((entry) => entry.isFile())
    .flatMap((entry) => {
      const path = join(entry.parentPath, entry.name);
      const cited = readFileSync(path, 'utf8').match(/(?<!\w\/)docs\/[\w/-]+\.md(#[\w-]+)?/g) ?? [];
      return cited
        .filter((link) => !resolves({ path: 'README.md', text: '' }, link))
        .map((link) => `${path}: ${link}`);
    });
  assert.deepEqual(broken, []);
});

it('reports missing files and anchors, and ignores code and external links', () => {
  const text = [
    '# The `--ttl` flag\n# Twice\n# Twice',
    '[a](#the---ttl-flag) [b](#twice-1) [c](../README.md#quorate) [d](https://example.com)',
    '`[e](code.md)`\n```sh\n# comment\n[f](fenced.md)\n```',
    '[g](missing.md) [h](#comment) [i](../README.md#missing) <img src="missing.png">',
  ].join('\n');
  assert.deepEqual(brokenLinks({ path: 'docs/example.md', text }), [
    'missing.md',
    '#comment',
    '../README.md#missing',
    'missing.png',
  ]);
});
