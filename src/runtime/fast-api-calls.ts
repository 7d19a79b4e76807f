/**
 * Works around a V8 defect in Node.js 26 (nodejs/node#66870). Optimized code calls `Buffer.copy`,
 * `Buffer.compare` and other native methods through V8's fast API. If such a call starts a garbage
 * collection that deoptimizes its caller, V8 aborts the process. Up to Node.js 24, V8 has no such abort.
 */

/** Disables fast API calls in all threads of the process. Call it before any code becomes hot. */
export function disableFastApiCalls(): void {
  if (Number.parseInt(process.versions.node, 10) <= 24) return;
  // Loaded on demand, because the module would slow the start of every command.
  process.getBuiltinModule('node:v8').setFlagsFromString('--no-turbo-fast-api-calls');
}
