let shared = Buffer.alloc(0);

/** Avoids a series of small allocations as the first values grow. */
const bytesMin = 64 * 1024;

/**
 * Returns uninitialized memory of at least this size, which the next call may return again. The limit
 * on a value's size keeps it within about 7 MiB. It is held strongly: V8 counts new buffers toward the
 * next full garbage collection, so allocating it again after each one would cause more of them.
 */
export function scratchBuffer(bytes: number): Buffer {
  if (shared.length < bytes) shared = Buffer.allocUnsafeSlow(Math.max(bytes, bytesMin));
  return shared;
}
