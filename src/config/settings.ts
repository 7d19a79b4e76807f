/** Flag values from the environment, by flag name: `QUORATE_DATA_DIR` is `data-dir`. */
export type Settings = Readonly<Record<string, string>>;

const prefix = 'QUORATE_';

/** The settings in an environment, by the name of their flag. Empty ones count as unset. */
export function settingsOfEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
): Settings {
  const settings: Record<string, string> = {};
  for (const [name, text] of Object.entries(environment)) {
    if (!name.startsWith(prefix) || text === undefined || text === '') continue;
    // Kubernetes and Docker links define this variable for any service named quorate.
    if (name === 'QUORATE_PORT' && text.startsWith('tcp://')) continue;
    settings[settingName(name)] = text;
  }
  return settings;
}

/** The names of the settings whose variable is defined but empty. */
export function emptySettingsOfEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
): readonly string[] {
  return Object.keys(environment)
    .filter((name) => name.startsWith(prefix) && environment[name] === '')
    .map(settingName);
}

function settingName(variable: string): string {
  return variable.slice(prefix.length).toLowerCase().replaceAll('_', '-');
}

/** The environment variable of a setting. */
export function environmentName(name: string): string {
  return prefix + name.toUpperCase().replaceAll('-', '_');
}
