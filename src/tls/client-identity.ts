import { hash } from 'node:crypto';
import { QuorateError } from '../base/quorate-error.ts';
import { SystemClock } from '../runtime/system-clock.ts';
import { checkReplacement } from './defects.ts';
import { type IdentityFiles, type PemSource, readIdentity, sourceName } from './identity-files.ts';
import type { TlsIdentity } from './tls-identity.ts';

/** The last usable content by sources. It outlives channels, because each reconnect creates a new one. */
const loaded = new Map<string, { readonly identity: TlsIdentity; warning?: string }>();
const clock = new SystemClock();

/**
 * Reads a client's TLS files. If they have become unusable, for example halfway through a renewal, it
 * emits a process warning and returns their previous content.
 *
 * @throws QuorateError CONFIGURATION if this process has never loaded the files.
 */
export function loadClientIdentity(files: IdentityFiles<PemSource>): TlsIdentity {
  const sources = [files.certificate, files.tlsKey, files.tlsCa];
  // Bytes never change, so they need no fallback. The cache would keep the private key after the client closes.
  if (!sources.some((each) => typeof each === 'string')) return readIdentity(files);
  const id = JSON.stringify(
    sources.map((each) => (typeof each === 'object' ? [hash('sha256', each)] : each)),
  );
  const previous = loaded.get(id);
  try {
    const identity = readIdentity(files);
    if (previous !== undefined && files.certificate !== undefined) {
      const name = sourceName(files.certificate, 'certificate');
      checkReplacement(previous.identity, identity, name, clock.realtimeMs());
    }
    loaded.set(id, { identity });
    return identity;
  } catch (error: unknown) {
    if (previous === undefined) throw error;
    const warning = `${QuorateError.from(error).message}; the previous certificate stays in use`;
    if (warning !== previous.warning) process.emitWarning(warning, { code: 'QUORATE_TLS_RELOAD' });
    previous.warning = warning;
    return previous.identity;
  }
}
