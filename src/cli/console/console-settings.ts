import type { Settings } from '../../server/config/settings.ts';
import type { Warn } from '../../server/config/source-line.ts';
import { clientCommands } from '../commands/client-commands.ts';
import type { Command } from '../framework/command.ts';
import { hasDryRun, restrictsWrites, settingNames } from '../framework/flag-sources.ts';

/** The console uses this value anyway. */
const defaults: Settings = { consistency: 'quorum' };
/** Besides conditions and prefixes, these settings would decide what a line stores or guarantees. */
const significantSettings = [
  'consistency',
  'ttl',
  'json',
  'hex',
  'file',
  'verify',
  'as-new',
  'overwrite',
  'format',
  'encoding',
  'delimiter',
  'key-column',
  'value-column',
  'from-line',
  'legacy-keys',
];

/**
 * Selects the settings that a console passes to its commands, and warns about significant others. Only
 * a dry run is passed on: a TTL or a level would change what existing scripts store.
 */
export function forwardedSettings(console: Command, settings: Settings, warn: Warn): Settings {
  const used = [...settingNames(console), 'dry-run'];
  for (const name of new Set(clientCommands.flatMap(settingNames))) {
    if (!(name in settings) || used.includes(name)) continue;
    if (!significantSettings.includes(name) && !restrictsWrites(name)) continue;
    if (settings[name]?.toLowerCase() === defaults[name]) continue;
    const advice =
      name === 'consistency' ? 'use the level command' : `add --${name} to each line that needs it`;
    warn(`console ignores the setting "${name}": ${advice}`);
  }
  if (hasDryRun(settings)) {
    warn(
      'the setting "dry-run" applies only to delete and import: other commands ignore it, so their changes are real',
    );
  }
  const dryRun = settings['dry-run'];
  return dryRun === undefined ? {} : { 'dry-run': dryRun };
}
