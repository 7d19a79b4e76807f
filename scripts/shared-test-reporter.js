/** A node:test reporter that sends the events of a SharedTestProcess to its parent. */
import { isAbsolute } from 'node:path';
import { describeFailure } from './test-report.js';

// biome-ignore lint/style/noDefaultExport: node:test loads a reporter's default export.
export default async function* report(events) {
  for await (const { type, data } of events) {
    const { name, nesting, message, skip, todo, details } = data;
    if (type === 'test:enqueue' && nesting === 0 && !isAbsolute(name)) {
      console.error(`"${name}" belongs to no file: declare it before any "await" in its suite`);
      process.exit(1);
    }
    if (!process.connected) {
      // Errors that occur after their test has ended are reported when the process exits.
      if (type === 'test:diagnostic') yield `${message}\n`;
      continue;
    }
    // Keeps the process alive until the next file arrives.
    if (type === 'test:pass' && nesting === 0) process.channel.ref();
    const error = details?.error && {
      failureType: details.error.failureType,
      cause: describeFailure(details.error),
    };
    process.send({
      type,
      data: { name, nesting, message, skip, todo, details: { ...details, error } },
    });
  }
}
