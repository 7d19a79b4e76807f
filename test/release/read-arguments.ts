/**
 * Reads the command line of a release check that has no flags. Exits after it has printed the help,
 * or refused an argument that is not one of the choices.
 */
export function readArguments(help: string, choices: readonly string[] = []): readonly string[] {
  const given = process.argv.slice(2);
  if (given.includes('--help')) {
    process.stdout.write(help);
    process.exit(0);
  }
  const unknown = given.find((word) => !choices.includes(word));
  if (unknown === undefined) return given;
  process.stderr.write(`unknown argument "${unknown}"\n\n${help}`);
  return process.exit(2);
}
