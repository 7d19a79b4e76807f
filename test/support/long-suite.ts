/** Whether `npm run test:long` started this test. */
export const isLong = process.env['QUORATE_TEST_LONG'] !== undefined;

/** The `skip` option of a test that is too slow for every change. */
export const skipUnlessLong = !isLong && 'runs only in test:long';
