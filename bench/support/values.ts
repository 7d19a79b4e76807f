/** The values that the workloads store. They are the same in every run. */

/** The value of the keys that the small workloads share. */
export const value: string = 'v'.repeat(100);

/** Returns pseudo-random letters, which do not compress as a repeated letter would. */
export function textValue(bytes: number): string {
  let state = 1;
  const letters = Buffer.alloc(bytes).map(() => {
    state = (state * 48_271) % 2_147_483_647;
    return 97 + (state % 26);
  });
  return letters.toString();
}

/** Returns a web session with a shopping cart, as JSON text of about this size. */
export function jsonValue(bytes: number): string {
  const [sessionBytes, itemBytes] = [150, 92];
  const length = Math.floor((bytes - sessionBytes) / itemBytes);
  const cart = Array.from({ length }, (_none, index) => ({
    id: 100_000 + index,
    inStock: index % 2 === 0,
    name: `Product number ${index}`,
    price: 19.95,
    tags: ['new', 'sale'],
  }));
  const expires = '2030-01-01T00:00:00.000Z';
  const cookie = { expires, httpOnly: true, originalMaxAge: 3_600_000, path: '/' };
  return JSON.stringify({ cart, cookie, user: 'someone@example.org' });
}
