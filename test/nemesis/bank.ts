import { setTimeout as sleep } from 'node:timers/promises';
import { type QuorateClient, QuorateError, type Transaction } from '../../src/client/index.ts';
import type { SeededRandom } from '../support/simulated-time.ts';

/** What the bank's clients and backups have seen. */
export interface BankCounts {
  committed: number;
  /** Transfers whose error said that they were not applied. */
  failed: number;
  uncertain: number;
  /** Transactions that read all accounts. */
  audits: number;
  exports: number;
  restores: number;
}

/** The text of the keys under {@link bankPrefix}. */
export type Books = ReadonlyMap<string, string>;

export const bankPrefix = 'bank:';
const transferPrefix = `${bankPrefix}transfer:`;
const accounts = Array.from({ length: 20 }, (_, index) => `${bankPrefix}account:${index}`);
const openingBalance = 1_000;
const amountMax = 50;
/** An audit costs about as much as this many transfers, so its rate must follow theirs on a slow machine. */
const transfersPerAudit = 8;
/** Even a short run needs several audits. */
const auditEveryMsMax = 4_000;
const burstTransfers = 4;
/** About the duration of a transfer. */
const burstMsMax = 60;

/**
 * Moves money between accounts in transactions. Each transfer also stores a record of itself, so the records
 * determine every balance. That reveals a transfer that is half applied or applied twice, and also one that is
 * missing as a whole, which would leave the total intact.
 */
export class Bank {
  readonly counts: BankCounts = {
    committed: 0,
    failed: 0,
    uncertain: 0,
    audits: 0,
    exports: 0,
    restores: 0,
  };
  readonly violations: string[] = [];
  readonly #client: QuorateClient;
  readonly #random: SeededRandom;
  /** The keys of the records, in the order of their acknowledgements. */
  readonly #committed: string[] = [];
  readonly #failed: string[] = [];
  readonly #open = new Set<Promise<void>>();
  #transfers = 0;
  #timers: readonly NodeJS.Timeout[] = [];

  constructor(client: QuorateClient, random: SeededRandom) {
    this.#client = client;
    this.#random = random;
  }

  async openAccounts(): Promise<void> {
    await this.#client.transact(accounts.map((key) => ({ key, put: String(openingBalance) })));
  }

  /** @param rate transfers per second. */
  start(rate: number): void {
    const auditEveryMs = Math.min((1_000 * transfersPerAudit) / rate, auditEveryMsMax);
    this.#timers = [
      setInterval(() => this.#own(this.#transfer()), 1_000 / rate),
      setInterval(() => this.#own(this.#audit()), auditEveryMs),
    ];
  }

  /** Starts several transfers, and resolves at a random point of their execution. */
  async startBurst(): Promise<void> {
    for (let index = 0; index < burstTransfers; index++) this.#own(this.#transfer());
    await sleep(this.#random.below(burstMsMax));
  }

  /** Settles when the last transaction has ended. */
  async stop(): Promise<void> {
    for (const timer of this.#timers) clearInterval(timer);
    await Promise.all(this.#open);
  }

  /**
   * Compares a copy of the bank's keys with itself and with the outcomes of the transfers.
   *
   * @param committed the value of `counts.committed` before the copy was requested.
   */
  check(source: string, books: Books, committed: number): void {
    const expected = new Map(accounts.map((key) => [key, openingBalance]));
    for (const [key, record] of books) {
      if (!key.startsWith(transferPrefix)) continue;
      const [from = '', to = '', amount] = record.split(' ');
      expected.set(from, Number(expected.get(from)) - Number(amount));
      expected.set(to, Number(expected.get(to)) + Number(amount));
    }
    const missing = this.#committed.slice(0, committed).filter((key) => !books.has(key));
    const denied = this.#failed.filter((key) => books.has(key));
    const problems = [
      ...missing.map((key) => `lacks the acknowledged ${key}`),
      ...denied.map((key) => `has ${key}, whose error said that it was not applied`),
      ...[...expected]
        .filter(([key, balance]) => books.get(key) !== String(balance))
        .map(([key, balance]) => `has ${books.get(key)} in ${key}, but its records say ${balance}`),
    ];
    this.violations.push(...problems.map((problem) => `${source} ${problem}`));
  }

  async #transfer(): Promise<void> {
    const number = this.#transfers++;
    const key = `${transferPrefix}${number}`;
    const from = this.#random.pick(accounts);
    const to = this.#random.pick(accounts.filter((account) => account !== from));
    const amount = 1 + this.#random.below(amountMax);
    const receipt = number % 2 === 0 ? { prefix: 'receipt:' } : undefined;
    const move = async (tx: Transaction) => {
      const [source = 0, target = 0] = await readBalances(tx, [from, to]);
      tx.put(from, String(source - amount));
      tx.put(to, String(target + amount));
      tx.put(key, `${from} ${to} ${amount}`);
    };
    try {
      await this.#client.transaction(move, { receipt });
      this.counts.committed = this.#committed.push(key);
    } catch (error: unknown) {
      if (!(error instanceof QuorateError)) throw error;
      if (error.mayHaveApplied) this.counts.uncertain++;
      else this.counts.failed = this.#failed.push(key);
    }
  }

  async #audit(): Promise<void> {
    try {
      const balances = await this.#client.transaction((tx) => readBalances(tx, accounts));
      const total = balances.reduce((sum, balance) => sum + balance);
      this.counts.audits++;
      if (total !== accounts.length * openingBalance)
        this.violations.push(`a transaction read a total of ${total} in the bank: ${balances}`);
    } catch (error: unknown) {
      if (!(error instanceof QuorateError)) throw error;
    }
  }

  #own(call: Promise<void>): void {
    const owned: Promise<void> = call.then(() => void this.#open.delete(owned));
    this.#open.add(owned);
  }
}

/** Lists the bank's keys, which gives one instant only while no transfer runs. */
export async function listBooks(client: QuorateClient): Promise<Books> {
  const entries = await Array.fromAsync(client.list({ prefix: bankPrefix }));
  return new Map(entries.map(({ key, value }) => [String(key), String(value)]));
}

function readBalances(tx: Transaction, keys: readonly string[]): Promise<number[]> {
  return Promise.all(keys.map(async (key) => Number(await tx.get(key))));
}
