let shared: WeakRef<Buffer> | undefined;

/** Avoids a series of small allocations as the first values grow. */
const bytesMin = 64 * 1024;

/**
 * Returns uninitialized memory of at least this size, which the next call may return again. It is
 * held weakly, so that one large value does not occupy memory for the life of the process.
 */
export function scratchBuffer(bytes: number): Buffer {
  const existing = shared?.deref();
  if (existing !== undefined && existing.length >= bytes) return existing;
  const created = Buffer.allocUnsafeSlow(Math.max(bytes, bytesMin));
  shared = new WeakRef(created);
  return created;
}
