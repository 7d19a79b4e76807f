import type { Page } from 'playwright-core';

/** Operates the dashboard's key panel as a user does. */
export function keyPanelOf(page: Page) {
  const panel = page.getByRole('region', { name: 'Keys' });
  const key = panel.getByLabel('Key', { exact: true });
  const turnTo = (verb: string) => panel.locator('.verbs').getByText(verb).click();
  const press = (name: string) => panel.getByRole('button', { name, exact: true }).click();
  /** Waits until the outcome contains `text`. */
  const shown = (text: string | RegExp) => panel.locator('.said', { hasText: text }).waitFor();
  return {
    key,
    editor: panel.getByLabel('Value', { exact: true }),
    kind: panel.getByLabel('Kind'),
    ttl: panel.getByLabel('Time to live'),
    level: panel.getByLabel('Consistency'),
    turnTo,
    press,
    shown,
    async read(name: string, text: string): Promise<void> {
      await turnTo('Read');
      await key.fill(name);
      await press('Read');
      await shown(text);
    },
    /** Presses Write or Delete, and waits until the request has ended with the given label. */
    async submit(verb: 'Write' | 'Delete', label: string): Promise<void> {
      await press(verb);
      await panel.locator('[type=submit][aria-disabled=false]').waitFor();
      await panel.locator('.said').getByText(label, { exact: true }).waitFor();
    },
  };
}
