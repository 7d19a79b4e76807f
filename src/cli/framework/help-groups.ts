/** The headings under which help lists commands. */
const commandGroups: Readonly<Record<string, readonly string[]>> = {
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
    'transact',
    'watch',
    'lock',
    'locks',
  ],
  'Backup and migration:': ['snapshot', 'export', 'import', 'salvage', 'migrate'],
  'Tools:': ['console', 'rpc', 'bench', 'completion', 'version'],
  'Console:': ['level', 'explain', 'display', 'use', 'clear', 'exit'],
};

/** The heading of a command. */
export function commandHeading(name: string): string {
  const [heading] = Object.entries(commandGroups).find(([, names]) => names.includes(name)) ?? [];
  return heading ?? 'Operations:';
}
