const retryDelayMs = 250;
const retriesMax = 8;

/**
 * Repeats a read that fails with CLOCK_SKEW, for about two seconds. A node that has just started
 * cannot judge expiry until it has compared its clock with those of its peers.
 */
export async function retryWhileClockSettles<Result>(
  read: () => Promise<Result>,
  isClockSkew: (result: Result) => boolean,
): Promise<Result> {
  for (let retries = 0; ; retries++) {
    const result = await read();
    if (!isClockSkew(result) || retries === retriesMax) return result;
    await new Promise((resolve) => setTimeout(resolve, retryDelayMs));
  }
}
