/** The recorded public surface of the latest release, and the accepted differences from it. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from '../../support/cli/installation.ts';
import { latestRelease } from '../upgrade/release-build.ts';
import { exceptions } from './exceptions.ts';

/** @param release the abbreviated commit. */
export function recordedPath(file: string, release: string = latestRelease): string {
  return join(checkout, 'test/compatibility/surface/releases', release, file);
}

export function recordedFacts(): readonly string[] {
  return readFileSync(recordedPath('behaviour.txt'), 'utf8').trimEnd().split('\n');
}

/** Fails on each difference from the release that the exception list does not cover. */
export function assertCompatible(differences: readonly string[]): void {
  const accepted = exceptions.flatMap(({ matches }) => matches);
  const broken = differences.filter((line) => !accepted.some((pattern) => pattern.test(line)));
  assert.ok(
    broken.length === 0,
    `Programs written for the latest release rely on the following. Restore each item, or give its upgrade step in CHANGELOG.md and list it in test/compatibility/surface/exceptions.ts.\n${broken.join('\n')}`,
  );
}
