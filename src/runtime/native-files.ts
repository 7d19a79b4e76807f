/** File operations that Node.js lacks. The addon has no build for some platforms, such as musl. */
import { createRequire } from 'node:module';

interface NativeFiles {
  tryLock(descriptor: number): boolean;
  getAttrSync(descriptor: number, name: string): Buffer | null;
  setAttrSync(descriptor: number, name: string, value: Buffer): void;
  removeAttrSync(descriptor: number, name: string): void;
}

/** Loads the addon. @throws Error ENOSYS if this platform has none. */
export function nativeFiles(): NativeFiles {
  try {
    return createRequire(import.meta.url)('fs-native-extensions');
  } catch (error: unknown) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== 'ADDON_NOT_FOUND' && code !== 'CANNOT_LOAD') throw error;
    throw Object.assign(new Error(message), { code: 'ENOSYS' });
  }
}
