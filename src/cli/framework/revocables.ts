import type { Revocable } from '../../config/revocations.ts';
import { parseCertificateName } from '../../model/certificate-name.ts';
import { parseCertificateTime } from '../../runtime/format-time.ts';
import { readTextFile } from '../../runtime/text-file.ts';
import { parsePem } from '../../tls/pem.ts';

/** Reads the user and node certificates in a PEM file. @throws QuorateError CONFIGURATION */
export function revocablesIn(path: string): readonly Revocable[] {
  return parsePem(readTextFile(path), path).certificates.flatMap(
    ({ subjectAltName, validFrom }) => {
      const name = parseCertificateName(subjectAltName);
      return name === undefined ? [] : { name, validFromMs: parseCertificateTime(validFrom) };
    },
  );
}
