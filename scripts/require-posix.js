/**
 * Checks the platform before an npm script fails obscurely: cmd.exe on its `exec`, or an old Node.js on
 * its syntax. Like require-node.js, this file must load on Node.js 12.
 */
import './require-node.js';

if (process.platform === 'win32') {
  process.stderr.write(
    'quorate: this command needs Linux or macOS. On Windows, install WSL with "wsl --install" and run it there. The client library does not need WSL.\n',
  );
  process.exit(2);
}
