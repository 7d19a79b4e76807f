/** The build replaces this module with one that holds the version in package.json; see scripts/prepare.js. */
export const builtVersion: string | undefined = undefined;
