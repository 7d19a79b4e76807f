/** The headings under which help lists commands and flags. */

type Groups = Readonly<Record<string, readonly string[]>>;

const commandGroups: Groups = {
  'Run a cluster:': ['cluster', 'replica'],
  'Security:': ['certificates', 'user'],
  'Keys:': [
    'get',
    'put',
    'delete',
    'exists',
    'increment',
    'ttl',
    'expire',
    'list',
    'watch',
    'lock',
    'locks',
  ],
  'Backup and migration:': ['snapshot', 'export', 'import', 'salvage', 'migrate'],
  'Tools:': ['console', 'rpc', 'bench', 'completion', 'version'],
  'Console:': ['level', 'explain', 'display', 'use', 'clear', 'exit'],
};

const flagGroups: Groups = {
  'Connection:': ['server', 'zookeeper', 'zookeeperAuth', 'timeout', 'host', 'join'],
  'Security:': [
    'secure',
    'certificate',
    'secret',
    'tls',
    'tlsKey',
    'tlsCa',
    'tlsCluster',
    'tlsServerName',
    'users',
    'allowedHosts',
  ],
  'Storage:': ['dataDir', 'inMemory', 'rebuild', 'restore', 'acceptLostRecords', 'tombstoneAge'],
  'General:': ['output', 'logLevel', 'config', 'legacyKeys'],
};

/** Flag headings in display order, the command's own flags first. */
export const flagHeadings: readonly string[] = ['Flags:', ...Object.keys(flagGroups)];

/** The heading of a command. */
export function commandHeading(name: string): string {
  return headingIn(commandGroups, name) ?? 'Operations:';
}

/** The heading of a flag. */
export function flagHeading(name: string): string {
  return headingIn(flagGroups, name) ?? 'Flags:';
}

function headingIn(groups: Groups, name: string): string | undefined {
  return Object.keys(groups).find((heading) => groups[heading]?.includes(name));
}
