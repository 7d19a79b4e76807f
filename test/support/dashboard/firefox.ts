/** Drives the system's Firefox over WebDriver BiDi. Playwright needs commands that Firefox ESR lacks. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { TestContext } from 'node:test';
import { temporaryFolder, until } from '../processes.ts';
import { isOnPath, skipWithoutTool } from '../requirements.ts';

const program = ['firefox-esr', 'firefox'].find(isOnPath);
const timeoutMs = 120_000;

/** The node:test skip reason for tests in Firefox; `false` if it is installed. */
export const skipWithoutFirefox = () => skipWithoutTool('Firefox', program !== undefined);

/** WebDriver's codes for keys that have no character. */
const keyCodes: Readonly<Record<string, string>> = { '\t': '\ue004', '\n': '\ue007' };

interface FirefoxTab {
  /** Evaluates an expression in the page, and returns its value if that is a primitive. */
  evaluate(expression: string): Promise<unknown>;
  /** Types into the focused element. `\t` is Tab and `\n` is Enter. */
  type(text: string): Promise<void>;
  /** Brings the tab to the front, and waits until it contains a text. */
  shows(text: string): Promise<void>;
  reload(): Promise<void>;
}

/**
 * Starts a Firefox that accepts any certificate, until the test ends.
 *
 * @returns a function that opens a tab.
 */
export async function launchFirefox(
  test: TestContext,
): Promise<(url: string) => Promise<FirefoxTab>> {
  const send = await connect(await start(test));
  await send('session.new', { capabilities: { alwaysMatch: { acceptInsecureCerts: true } } });
  return async (url) => {
    const { context } = await send('browsingContext.create', { type: 'tab' });
    await send('browsingContext.navigate', { context, url, wait: 'complete' });
    const evaluate = async (expression: string) => {
      const target = { context };
      const response = await send('script.evaluate', { expression, target, awaitPromise: false });
      assert(response.result, `${expression} threw: ${JSON.stringify(response)}`);
      return response.result.value;
    };
    return {
      evaluate,
      async type(text) {
        const actions = [...text].flatMap((key) =>
          ['keyDown', 'keyUp'].map((type) => ({ type, value: keyCodes[key] ?? key })),
        );
        await send('input.performActions', {
          context,
          actions: [{ type: 'key', id: 'keys', actions }],
        });
      },
      async shows(text) {
        await send('browsingContext.activate', { context });
        const isShown = async () =>
          String(await evaluate('document.body.innerText')).includes(text);
        await until(`Firefox shows "${text}"`, isShown, timeoutMs);
      },
      async reload() {
        await send('browsingContext.reload', { context, wait: 'complete' });
      },
    };
  };
}

/** @returns the address of the browser's BiDi server. */
async function start(test: TestContext): Promise<string> {
  const profile = temporaryFolder();
  const flags = ['--headless', '--remote-debugging-port=0', '--profile', profile.path];
  const env = { ...process.env, HOME: profile.path };
  const firefox = spawn(program ?? '', flags, { env, stdio: ['ignore', 'ignore', 'pipe'] });
  const closed = once(firefox, 'close');
  test.after(async () => {
    firefox.kill();
    await closed;
    profile.remove();
  });
  let log = '';
  firefox.stderr.on('data', (chunk) => {
    log += chunk;
  });
  const address = () => /listening on (ws:\S+)\n/.exec(log)?.[1];
  await until(
    () => `Firefox listens: ${log}`,
    () => address() !== undefined,
    timeoutMs,
  );
  return `${address()}/session`;
}

/** The fields of command results that the driver reads. */
interface CommandResult {
  readonly context?: string;
  readonly result?: { readonly value?: unknown };
}

/** @returns a function that sends one command at a time. No events are subscribed to. */
async function connect(address: string) {
  const socket = new WebSocket(address);
  await once(socket, 'open', { signal: AbortSignal.timeout(timeoutMs) });
  let id = 0;
  return async (method: string, params: object): Promise<CommandResult> => {
    socket.send(JSON.stringify({ id: ++id, method, params }));
    const [{ data }] = await once(socket, 'message', { signal: AbortSignal.timeout(timeoutMs) });
    const { type, result } = JSON.parse(data) as { type: string; result: CommandResult };
    assert.equal(type, 'success', `${method} failed: ${data}`);
    return result;
  };
}
