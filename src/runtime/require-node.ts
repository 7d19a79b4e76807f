/**
 * Refuses an unsupported Node.js while the library loads, because npm only warns about `engines`, and a
 * missing built-in would fail a later call. Each entry point imports this module first.
 */
if (Number.parseInt(process.versions.node, 10) < 26) {
  throw new Error(
    `quorate: Node.js ${process.versions.node} is not supported: use Node.js 26 or later, or keep version 2.0.0 of this package, which works with newer nodes.`,
  );
}
