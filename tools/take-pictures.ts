/** Takes the dashboard screenshots. Started by `scripts/pictures.js`. */
import { mkdirSync } from 'node:fs';
import { constants, setPriority } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { QuorateClient } from '../src/client/index.ts';
import { SystemRandom } from '../src/runtime/system-random.ts';
import { launchBrowser } from '../test/support/dashboard/browser.ts';
import { CliProcess } from '../test/support/processes.ts';

const root = fileURLToPath(new URL('../../', import.meta.url));
const folder = join(root, 'docs', 'images');
const busyMs = 120_000;
const stepMs = 20;
const random = new SystemRandom();

mkdirSync(folder, { recursive: true });
const cluster = new CliProcess(['cluster', '--no-zookeeper', '--cluster-name', 'shop'], {
  cwd: root,
});
try {
  await cluster.until('the address', () => cluster.stdout.includes('Watch the cluster'), 60_000);
  // Lower the priority so that browser rendering does not affect node latencies.
  setPriority(constants.priority.PRIORITY_LOW);
  const client = await QuorateClient.connect('quorate://127.0.0.1:9090');
  const stopping = new AbortController();
  const load = makeCalls(client, stopping.signal);
  await takePictures();
  stopping.abort();
  await load;
  await client.close();
} finally {
  cluster.signal('SIGINT');
  await cluster.exited;
}

/** A shop whose customers come in waves: mostly reads, and a put for every sixth of them. */
async function makeCalls(client: QuorateClient, signal: AbortSignal): Promise<void> {
  const cart = { customer: 'ada', total: 41.5 };
  for (const name of ['ada', 'alan', 'barbara', 'edsger', 'grace', 'leslie', 'margaret']) {
    await client.put(`cart:${name}`, { ...cart, customer: name }, { ttlMs: 3_600_000 });
  }
  // Plain puts, because a real lock would show this machine's hostname.
  const lease = { ttlMs: busyMs + 45_000 };
  const tickets = [1, 2].map((number) => ({ client: 'web3', number }));
  await client.put('lock:import-prices', { holder: 'web1:4242:id' }, lease);
  await client.put('lock:import-prices#quorate-waiters', { tickets, stalledMs: 0 }, lease);
  await client.put('lead:scheduler', { holder: 'web2:977:id' }, lease);
  for (let step = 0; !signal.aborted; step++) {
    const wave = Math.sin((step * stepMs * 2 * Math.PI) / 70_000);
    const reads = Math.round(9 + 3 * wave + 3 * random.fraction());
    const key = () => `article:${Math.floor(random.fraction() * 5_000)}`;
    const calls: Promise<unknown>[] = Array.from({ length: reads }, () => client.get(key()));
    for (let write = 0; write < reads / 6; write++) calls.push(client.put(key(), cart));
    await Promise.all([...calls, sleep(stepMs)]);
  }
}

async function takePictures(): Promise<void> {
  const browser = await launchBrowser();
  await sleep(busyMs);
  for (const colorScheme of ['light', 'dark'] as const) {
    const viewport = { width: 1280, height: 896 };
    const page = await browser.newPage({ viewport, colorScheme, deviceScaleFactor: 2 });
    await page.goto('http://127.0.0.1:9090');
    await page.getByLabel('Key', { exact: true }).fill('cart:');
    await page.getByRole('button', { name: 'cart:ada' }).click();
    await page.locator('.replicas').waitFor();
    await page.locator('.locks table').waitFor();
    await page.evaluate('document.activeElement.blur()');
    await page.screenshot({ path: join(folder, `dashboard-${colorScheme}.png`), fullPage: true });
    await page.close();
  }
  await browser.close();
}
