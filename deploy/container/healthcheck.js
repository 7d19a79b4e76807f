/** The image's health check: exits 0 if the node in this container is ready, otherwise 1. */
const { HEALTHCHECK_URL, QUORATE_CERTIFICATE, QUORATE_HOST = '0.0.0.0' } = process.env;
const host = ['0.0.0.0', '::'].includes(QUORATE_HOST) ? '127.0.0.1' : QUORATE_HOST;
const authority = `${host.includes(':') ? `[${host}]` : host}:9090`;
const url = HEALTHCHECK_URL ?? `${QUORATE_CERTIFICATE ? 'https' : 'http'}://${authority}/readyz`;
const { get } = await import(url.startsWith('https:') ? 'node:https' : 'node:http');

// Like a kubelet probe, this sends no credentials and does not verify the certificate.
const options = { agent: false, rejectUnauthorized: false, signal: AbortSignal.timeout(4000) };
get(url, options, (response) => {
  process.exitCode = response.statusCode === 200 ? 0 : 1;
  response.pipe(process.stdout);
}).on('error', ({ message }) => {
  process.stdout.write(`${url}: ${message}\n`);
  process.exitCode = 1;
});
