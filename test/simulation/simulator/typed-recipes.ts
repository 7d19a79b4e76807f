import { encodeText } from '../../../src/base/bytes.ts';
import type { HeldLock } from '../../../src/client/recipes/lease.ts';
import { brokenJobsIn, type JobCall, type JobRecipe } from '../checkers/one-time-jobs.ts';
import { Holders } from './holders.ts';
import type { Caller, Operation, TypedWorkload, WorkloadContext } from './typed-operation.ts';

interface Job {
  readonly recipe: JobRecipe;
  readonly name: string;
  readonly calls: JobCall[];
  readonly holders: Holders;
}

/** The shortest lease, so that long work depends on renewals. */
const ttlMs = 2_000;
/** Allows for clock drift, and for a write that is still in flight when its call ends. */
const leaseMsMax = ttlMs + 2_000;
/** A registration outlasts the run, so that its key is absent only if it was deleted. */
const registrationTtlMs = 3_600_000;
/** Longer than a lease that a failed call has left behind. */
const waitMsMax = 8_000;

/** The recipes: `lock`, `tryLock`, `lead`, `runOnce`, `claim` and `register`. */
export class TypedRecipes implements TypedWorkload {
  readonly #context: WorkloadContext;
  readonly #problems: string[] = [];
  readonly #lockHolders: Holders;
  readonly #leaders: Holders;
  readonly #jobs: Job[] = [];
  /** Keys whose registration was reported as not applied. */
  readonly #deniedKeys: string[] = [];
  #lastId = 0;
  #lockCalls = 0;
  /** When the cluster had recovered. Until then, a fault can delay a lease or restart its timers. */
  #recoveredAtMs = Infinity;

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#lockHolders = new Holders(context.time, this.#problems);
    this.#leaders = new Holders(context.time, this.#problems);
  }

  readonly operations: Readonly<Record<string, Operation>> = {
    lock: (caller) => this.#lock(caller),
    tryLock: (caller) => this.#tryLock(caller, this.#pickJob('tryLock')),
    lead: (caller) => this.#lead(caller),
    runOnce: (caller) => this.#runOnce(caller, this.#pickJob('runOnce')),
    claim: (caller) => this.#claim(caller, this.#pickJob('claim')),
    register: (caller) => this.#register(caller),
  };

  /** Repeats every job once all leases have ended. It must run, unless it was complete. */
  finalReads(): readonly Operation[] {
    const { time } = this.#context;
    this.#recoveredAtMs = time.nowMs;
    const leasesEnded = time.sleep(leaseMsMax + 1);
    return this.#jobs.map((job) => async (caller) => {
      await leasesEnded;
      if (job.recipe === 'runOnce') return this.#runOnce(caller, job);
      return job.recipe === 'claim' ? this.#claim(caller, job) : this.#tryLock(caller, job);
    });
  }

  problems(): readonly string[] {
    const { stored } = this.#context;
    const endOfLease = ({ endMs }: JobCall) => Math.max(endMs, this.#recoveredAtMs) + leaseMsMax;
    const jobs = this.#jobs.flatMap((job) =>
      [...brokenJobsIn(job.recipe, job.calls, endOfLease), ...this.#checkStoredJob(job)].map(
        (problem) => `${job.recipe} ${job.name}: ${problem}`,
      ),
    );
    const registrations = this.#deniedKeys
      .filter((key) => stored.of(encodeText(key)).size > 0)
      .map((key) => `${key} is stored, but was reported as not applied`);
    return [...this.#problems, ...jobs, ...registrations];
  }

  /** Each call of `runOnce` writes its own holder ID, unless it says that it has changed nothing. */
  #checkStoredJob({ recipe, name, calls }: Job): string[] {
    if (recipe !== 'runOnce') return [];
    const records = this.#context.stored.of(encodeText(`once:${name}`));
    const holders = new Set([...records.values()].flatMap(({ content }) => content ?? []));
    const possible = calls.filter(({ outcome, produced }) => outcome === 'uncertain' || produced);
    return holders.size > possible.length ? ['a caller that was refused has stored the key'] : [];
  }

  async #lock({ name, client, options, observe }: Caller): Promise<void> {
    let hasRun = false;
    const signal = options.signal ?? this.#abortAfter(waitMsMax);
    const work = (lock: HeldLock) => {
      hasRun = true;
      return this.#lockHolders.hold(name, lock, this.#workMs());
    };
    const method = ++this.#lockCalls % 3 === 0 ? 'tryLock' : 'lock';
    const call =
      method === 'lock'
        ? client.lock('typed', { ttlMs, signal }, work).then(() => true)
        : client.tryLock('typed', { ttlMs, signal }, work).then(({ ran }) => ran);
    const { outcome, error, result } = await observe(method, call);
    if (outcome === 'ok' ? result !== hasRun : outcome === 'failed' && hasRun) {
      const action = hasRun ? 'ran' : 'skipped';
      this.#problems.push(`${method} ${action} its work, but reported ${error ?? 'the opposite'}`);
    }
  }

  /** Unlike the shared lock, a job has so few callers that a skip needs a specific holder. */
  async #tryLock(caller: Caller, { name, calls, holders }: Job): Promise<void> {
    const run = this.#newRun();
    const work = (lock: HeldLock) => {
      run.start();
      return holders.hold(caller.name, lock, this.#workMs());
    };
    const observed = await caller.observe('tryLock', caller.client.tryLock(name, { ttlMs }, work));
    calls.push({ ...observed, ...run.record, returned: undefined });
  }

  #lead({ name, client, options, observe }: Caller): Promise<unknown> {
    const signal = options.signal ?? this.#abortAfter(waitMsMax);
    const call = client.lead('typed', { ttlMs, signal }, (signal, token) =>
      this.#leaders.hold(name, { signal, token }, this.#workMs()),
    );
    return observe('lead', call);
  }

  async #runOnce({ client, observe }: Caller, { name, calls }: Job): Promise<void> {
    const run = this.#newRun();
    const observed = await observe('runOnce', client.runOnce(name, run.start));
    calls.push({ ...observed, ...run.record, returned: observed.result?.value });
  }

  async #claim(caller: Caller, { name, calls, holders }: Job): Promise<void> {
    const run = this.#newRun();
    const work = async (lock: HeldLock) => {
      const id = run.start();
      await holders.hold(caller.name, lock, this.#workMs());
      return { id, padding: this.#context.padding('json') };
    };
    const observed = await caller.observe('claim', caller.client.claim(name, { ttlMs }, work));
    calls.push({ ...observed, ...run.record, returned: observed.result?.answer?.id });
  }

  /** Registers a new key, which must be present until the registration is closed. */
  async #register({ client, options, observe }: Caller): Promise<void> {
    const key = `${++this.#lastId}-registration`;
    const value = { padding: this.#context.padding('json') };
    const call = client.register(key, value, { ttlMs: registrationTtlMs });
    const { outcome, result: registration } = await observe('register', call);
    if (outcome === 'failed') this.#deniedKeys.push(key);
    if (registration === undefined) return;
    const read = await observe('get', client.exists(key, options));
    if (read.result === false) this.#problems.push(`${key} is absent while it is registered`);
    await registration.close();
  }

  /** Each job has only a few callers, so that one caller's outcome cannot excuse many others. */
  #pickJob(recipe: Job['recipe']): Job {
    const { time, random } = this.#context;
    const latest = this.#jobs.findLast((job) => job.recipe === recipe);
    if (latest !== undefined && random.fraction() < 0.5) return latest;
    const name = `job-${++this.#lastId}`;
    const job = { recipe, name, calls: [], holders: new Holders(time, this.#problems) };
    this.#jobs.push(job);
    return job;
  }

  /** `start` notes in `record` that a caller's job runs, and returns the job's result. */
  #newRun() {
    const record: { produced: string | undefined; ranAtMs?: number } = { produced: undefined };
    const start = (): string => {
      record.produced = String(++this.#lastId);
      record.ranAtMs = this.#context.time.nowMs;
      return record.produced;
    };
    return { record, start };
  }

  #workMs(): number {
    const { random } = this.#context;
    return random.below(random.pick([20, 20, 200, 1_500]));
  }

  #abortAfter(delayMs: number): AbortSignal {
    const { time } = this.#context;
    const controller = new AbortController();
    time.at(time.nowMs + delayMs, () => controller.abort());
    return controller.signal;
  }
}
