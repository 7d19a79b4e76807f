/**
 * Exits if this Node.js cannot build Quorate, and warns if it may work but is unsupported. This file must
 * load on Node.js 12, which Ubuntu 22.04 ships.
 */
import crypto from 'node:crypto';

const [major, minor] = process.versions.node.split('.').map(Number);
const isSupported = major > 22 || (major === 22 && minor >= 12) || (major === 20 && minor >= 19);

if (!isSupported) {
  process.stderr.write(
    `quorate: Node.js ${process.versions.node} is not supported: use Node.js 20.19+ or 22.12+.\n`,
  );
  // The newest API that Quorate needs, added in 20.12 and 21.7.
  if (crypto.hash === undefined) process.exit(2);
}
