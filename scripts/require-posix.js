/**
 * Also checks the platform, for the npm scripts on whose `exec` cmd.exe would fail obscurely. Like
 * require-node.js, this file must load on Node.js 12.
 */
import './require-node.js';

if (process.platform === 'win32') {
  process.stderr.write(
    'quorate: this command needs Linux or macOS. On Windows, install WSL with "wsl --install" and run it there. The client library does not need WSL.\n',
  );
  process.exit(2);
}
