import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { it } from 'node:test';
import { findZookeeper } from '../../../src/cli/cluster/local-zookeeper.ts';
import { temporaryFolder } from '../../support/processes.ts';

it("finds Homebrew's JDK when java on the path is a failing stub", (context) => {
  const folder = temporaryFolder();
  context.after(folder.remove);
  const install = (name: string, exitCode: number): string => {
    const path = join(folder.path, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, `#!/bin/sh\nexit ${exitCode}\n`, { mode: 0o755 });
    return path;
  };
  install('opt/zookeeper/libexec/lib/zookeeper-3.9.3.jar', 0);
  const java = install('opt/openjdk/bin/java', 0);
  const environment = { HOMEBREW_PREFIX: folder.path, PATH: dirname(install('bin/java', 1)) };
  assert.equal(findZookeeper(environment)?.java, java);
});
