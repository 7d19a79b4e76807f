import { availableParallelism, cpus } from 'node:os';

/** Names the processors and the Node.js version, for the notes below a table of results. */
export function describeMachine(): string {
  return `${availableParallelism()} cores (${cpus()[0]?.model ?? process.arch}), Node.js ${process.version}`;
}
