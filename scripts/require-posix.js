/** Explains the WSL requirement before cmd.exe fails on the `exec` in an npm script. */
import { fail } from './process.js';

if (process.platform === 'win32') {
  fail(
    'this command needs Linux or macOS. On Windows, install WSL with "wsl --install" and run it there. The client library does not need WSL.',
    2,
  );
}
