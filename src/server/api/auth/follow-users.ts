import { Revocations } from '../../../config/revocations.ts';
import { parseUsers } from '../../../config/users-file.ts';
import type { Clock } from '../../../runtime/clock.ts';
import { FollowedFile } from '../../../runtime/followed-file.ts';
import type { Logger } from '../../../runtime/logger.ts';
import { readTextFile } from '../../../runtime/text-file.ts';
import { Audit } from './audit.ts';
import { Users, type UsersView } from './users.ts';

/**
 * Loads the users file and reloads it on change.
 *
 * @param clusterName the cluster that user certificates must name.
 * @throws QuorateError CONFIGURATION
 */
export function followUsers(
  components: { readonly clock: Clock; readonly logger: Logger },
  path: string,
  clusterName: string,
): UsersView {
  const audit = new Audit(components);
  return new FollowedFile<Users>(components, [path], (previous) => {
    const text = readTextFile(path);
    const users = new Users(parseUsers(text, path), clusterName, new Revocations(text, path));
    if (previous !== undefined) audit.usersChanged(users.changesSince(previous));
    return users;
  });
}
