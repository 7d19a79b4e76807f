/**
 * Migrates a stopped cluster from data format 1, which stored a number key as a single byte instead of its
 * decimal text. A renamed key may belong to other replicas, so no node can migrate alone.
 *
 * 1. Merge the records and hints of all nodes into a staging folder in each directory, and verify it.
 * 2. Install the staged files in every directory.
 * 3. Remove the staging folders, which lets nodes start.
 *
 * Removing the first staging folder is the commit point. A run that was interrupted before it starts
 * over from the originals, so stale staged data is never installed. After it, only step 3 remains.
 */
import { statSync } from 'node:fs';
import { QuorateError } from '../../base/quorate-error.ts';
import { tokenCount } from '../../model/partitioner.ts';
import type { Ring } from '../../model/ring.ts';
import type { Clock } from '../../runtime/clock.ts';
import type { Random } from '../../runtime/random.ts';
import { LegacyDatabase } from '../storage/directory/legacy-database.ts';
import { spaceShortage } from '../storage/directory/space-shortage.ts';
import { systemFileAccess } from '../storage/tables/system-file-access.ts';
import { checkLegacyCluster, type LegacyNode } from './legacy-cluster.ts';
import { LegacyRecords } from './legacy-records.ts';
import {
  type KeyMappingOptions,
  type MigratedRecord,
  migratedRecords,
} from './migrated-records.ts';
import { checkStopped, MigrationDirectory } from './migration-directory.ts';
import { migrationError } from './migration-error.ts';
import { MigrationReport } from './migration-report.ts';
import { StagedCluster } from './staged-cluster.ts';

export interface MigrationComponents {
  readonly clock: Clock;
  readonly random: Random;
  /** Called after each key or directory, with the count so far and an estimate of the total. */
  readonly onProgress: (step: MigrationStep, done: number, total: number) => void;
}

export type MigrationStep =
  'keys read' | 'keys copied' | 'keys verified' | 'directories installed' | 'directories finished';

export interface MigrationOptions extends KeyMappingOptions {
  readonly paths: readonly string[];
  /** Nodes whose directories are lost. */
  readonly without: readonly string[];
  /** Check the data and report, but write nothing. */
  readonly isDryRun: boolean;
}

/** @returns `undefined` if the directories were already migrated. */
export async function migrate(
  components: MigrationComponents,
  options: MigrationOptions,
): Promise<MigrationReport | undefined> {
  const { clock, onProgress } = components;
  const directories: MigrationDirectory[] = [];
  try {
    for (const path of new Set(options.paths.flatMap(MigrationDirectory.find))) {
      directories.push(await MigrationDirectory.lock(clock, path));
    }
    const isDone = await isCommitted(clock, directories);
    const report = isDone ? undefined : await stage(components, directories, options);
    if (options.isDryRun) return report;
    for (const [index, directory] of isDone ? [] : directories.entries()) {
      directory.install(`${JSON.stringify(report, undefined, 2)}\n`);
      onProgress('directories installed', index + 1, directories.length);
    }
    for (const [index, directory] of directories.entries()) {
      directory.endStaging();
      onProgress('directories finished', index + 1, directories.length);
    }
    return report;
  } catch (error: unknown) {
    if (error instanceof QuorateError || !(error instanceof Error)) throw error;
    throw migrationError(
      `migration stopped (${error.message}). The original files are kept: fix the cause and run the same command again`,
    );
  } finally {
    for (const directory of directories) directory.unlock();
  }
}

async function isCommitted(
  clock: Clock,
  directories: readonly MigrationDirectory[],
): Promise<boolean> {
  const installed = await Promise.all(directories.map((each) => each.isInstalled(clock)));
  const finished = directories.find((each, index) => installed[index] && !each.isStaging);
  if (finished === undefined) return false;
  const legacy = directories.find((_, index) => !installed[index]);
  if (legacy === undefined) return true;
  throw migrationError(
    `${legacy.path} has data format 1, but ${finished.path} is newer: pass the format 1 directories of one cluster`,
  );
}

async function stage(
  components: MigrationComponents,
  directories: readonly MigrationDirectory[],
  options: MigrationOptions,
): Promise<MigrationReport> {
  const nodes: SourceNode[] = [];
  const modifiedTimes = () => directories.map((each) => statSync(each.sourceFile).mtimeMs).join();
  const modifiedBefore = modifiedTimes();
  try {
    for (const directory of directories) {
      const { path, stagingPath, sourceFile } = directory;
      const identity = await directory.identify(components.clock);
      nodes.push({
        path,
        stagingPath,
        identity,
        directory,
        database: new LegacyDatabase(sourceFile),
      });
    }
    const report = await copy(components, nodes, options);
    // The old release does not respect this process's lock, and a supervisor may have restarted it.
    for (const { path } of directories) checkStopped(path);
    if (modifiedTimes() === modifiedBefore) return report;
    throw migrationError('the data changed during the migration: stop every node and try again');
  } catch (error: unknown) {
    if (!options.isDryRun) for (const directory of directories) directory.abandonStaging();
    throw error;
  } finally {
    for (const { database } of nodes) await database.close();
  }
}

interface SourceNode extends LegacyNode {
  readonly directory: MigrationDirectory;
  readonly stagingPath: string;
}

async function copy(
  components: MigrationComponents,
  nodes: readonly SourceNode[],
  options: MigrationOptions,
): Promise<MigrationReport> {
  const ring = checkLegacyCluster(nodes, options.without);
  const source = new LegacyRecords(nodes, ring);
  const report = new MigrationReport();
  const nowMs = components.clock.realtimeMs();
  let total = nodes.reduce((sum, { database }) => sum + database.count('data'), 0) / ring.replicas;
  function* pass(step: MigrationStep): Iterable<MigratedRecord> {
    let done = 0;
    for (const record of migratedRecords(source, options, nowMs)) {
      yield record;
      components.onProgress(step, ++done, Math.max(done, total));
    }
    total = done;
  }
  // The first pass finds corruption before anything is written.
  const bytesByToken = Array<number>(tokenCount).fill(0);
  for (const migrated of pass('keys read')) {
    report.add(migrated);
    for (const key of migrated.keys) {
      const token = ring.partitioner.tokenOf(key);
      bytesByToken[token] =
        (bytesByToken[token] ?? 0) + key.length + (migrated.record.value?.bytes.length ?? 0);
    }
  }
  if (options.isDryRun) return report;
  // This also frees the space that an interrupted run has taken.
  for (const { directory } of nodes) directory.beginStaging();
  requireSpace(nodes, ring, bytesByToken);
  const staged = new StagedCluster(components, nodes, ring);
  await staged.write(pass('keys copied'));
  await staged.verify(pass('keys verified'));
  return report;
}

/** Checks a lower bound of the staged data's size against each file system, which directories may share. */
function requireSpace(
  nodes: readonly SourceNode[],
  ring: Ring,
  bytesByToken: readonly number[],
): void {
  const bytesByDevice = new Map<number, number>();
  for (const { path, identity } of nodes) {
    const { dev } = statSync(path);
    const held = bytesByToken.filter((_, token) => ring.holds(identity.node, token));
    const bytes = held.reduce((sum, each) => sum + each, bytesByDevice.get(dev) ?? 0);
    bytesByDevice.set(dev, bytes);
    const shortage = spaceShortage(systemFileAccess.space(path), bytes);
    if (shortage !== undefined) throw new Error(`the copy in ${path} ${shortage}`);
  }
}
