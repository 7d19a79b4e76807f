import { QuorateError } from '../../base/quorate-error.ts';

/** An input that migration rejects. The message names the cause and the next step. */
export function migrationError(message: string): QuorateError {
  return new QuorateError('CONFIGURATION', {}, message);
}

/** A source directory whose data is corrupt or incomplete. */
export function untrustedSource(path: string, fault: string, node = 'NODE'): QuorateError {
  return migrationError(
    `${path} cannot be migrated: ${fault}. Repair the node with the old release, or leave this directory out and pass --without ${node}`,
  );
}
