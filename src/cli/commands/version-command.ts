import { programVersion } from '../../server/process/program-version.ts';
import { defineCommand } from '../framework/command.ts';
import { exitCodes } from '../framework/exit-code.ts';

/** `quorate version`: the version of this program, not of a running cluster. */
export const versionCommand = defineCommand({
  names: ['version'],
  describe: 'Print the version of Quorate',
  run: (_args, session) => {
    session.print(programVersion());
    return exitCodes.ok;
  },
});
