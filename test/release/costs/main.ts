/** `npm run release:check -- costs`: runs the checks of this folder, one after the other. */
import './call-costs.check.ts';
import './promoted-bytes.check.ts';
