/** Flag values from the environment, by flag name: `QUORATE_DATA_DIR` is `data-dir`. */
export type Settings = Readonly<Record<string, string>>;

const prefix = 'QUORATE_';
const anyPrefix = /^quorate[_-]/i;
/** Kubernetes and Docker links define these for every service whose name starts with quorate. */
const serviceVariable =
  /^QUORATE_(PORT=\w+:\/\/|\w+_PORT=|(\w+_)?(SERVICE_(HOST|PORT)|PORT_\d+_|ENV_)|ZOOKEEPER_NAME=)/;
/** Deployments record the installed release in this variable, which resembles `if-version`. */
const releaseVariable = 'QUORATE_VERSION';
/** A script that passes on the result of a failed lookup must not lose its condition. */
const conditionVariable = /^QUORATE_(IF_\w+|(NUMBER_)?PREFIX|CLUSTER_ID)$/;

/**
 * The settings in an environment. Empty variables count as unset, except conditions. A variable with a
 * mistyped prefix, such as `quorate_ttl`, keeps its whole name, so that commands find it unknown.
 */
export function settingsOfEnvironment(
  environment: Readonly<Record<string, string | undefined>>,
): Settings {
  const settings: Record<string, string> = {};
  for (const [name, text] of Object.entries(environment)) {
    if (!anyPrefix.test(name) || name === releaseVariable || text === undefined) continue;
    if (text === '' ? !conditionVariable.test(name) : serviceVariable.test(`${name}=${text}`))
      continue;
    const setting = name.slice(prefix.length).toLowerCase().replaceAll('_', '-');
    settings[name.startsWith(prefix) ? setting : name] = text;
  }
  return settings;
}

/** The environment variable of a setting. */
export function environmentName(name: string): string {
  return anyPrefix.test(name) ? name : prefix + name.toUpperCase().replaceAll('-', '_');
}
