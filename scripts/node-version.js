/** Checks the version of Node.js. This file must load on Node.js 12, which Ubuntu 22.04 ships. */
const [major, minor] = process.versions.node.split('.').map(Number);
const problem = `Node.js ${process.versions.node} is not supported: use Node.js 20.19+ or 22.12+.`;

function isAtLeast(majorMin, minorMin) {
  return major > majorMin || (major === majorMin && minor >= minorMin);
}

/** Exits on a version that lacks APIs which the caller needs. The defaults are those of the build. */
export function requireNode(majorMin = 20, minorMin = 12) {
  if (isAtLeast(majorMin, minorMin)) return;
  process.stderr.write(`quorate: ${problem}\n`);
  process.exit(2);
}

let hasWarned = false;

/** Warns once of a version outside `engines` in package.json. Some of those work, so it does not exit. */
export function warnOfUnsupportedNode() {
  if (hasWarned || (major === 20 ? isAtLeast(20, 19) : isAtLeast(22, 12))) return;
  hasWarned = true;
  process.stderr.write(`quorate: warning: ${problem}\n`);
}
