/**
 * Checks TTLs against the clock of each call's coordinator. The history checkers cannot, so they allow 500 ms.
 *
 * - A value expires its TTL after some instant of its write, on every replica. An increment keeps that time.
 * - A call finds a value live only if it had not expired by the start of the call, and expired only if it had
 *   by the end.
 * - A get finds a value expired only if a replica has served it since then. Otherwise it may have been renewed
 *   in time, so that the key was never absent.
 */
import type {
  ConditionalChange,
  ConditionalResult,
  ReadResult,
} from '../../../src/model/request.ts';
import type { TransactionResult, TransactionStep } from '../../../src/model/transaction.ts';
import { formatVersion, type Version, versionWith } from '../../../src/model/version.ts';
import type { VersionedValue } from '../../../src/model/versioned-value.ts';
import type { AuditedKey } from './audited-cluster.ts';
import type { AuditedNode } from './audited-node.ts';

/** A call during which its coordinator's clock did not step, on that clock. */
interface Call {
  readonly key: AuditedKey;
  readonly startMs: number;
  readonly endMs: number;
  /** How far that clock has drifted from the monotonic one during the call. */
  readonly driftMs: number;
}

/** Covers rounding. */
const toleranceMs = 2;

export class TtlAudit {
  /** The monotonic time at which a replica has last served each record. */
  readonly #servedAtMs = new WeakMap<VersionedValue, number>();
  /** By request ID. */
  readonly #tries = new Map<string, number>();

  observe(node: AuditedNode): void {
    const { coordinator } = node.parts;
    node.onStore((key, { version, value }) => {
      const first = recordOf(key, version)?.value;
      if (first && value && first.expireTimeMs !== value.expireTimeMs)
        node.report(`stores ${formatVersion(version)} with another expiry time`, key);
    });
    node.onRequest(['read-value', 'read-version'], ({ key }) => (reply) => {
      const record = reply.outcome === 'ok' && recordOf(node.keyOf(key), reply.version);
      if (record) this.#servedAtMs.set(record, node.host.monotonicMs());
    });
    node.before(coordinator, 'get', ({ key, isRaw }) =>
      check(node, key, (call, result: ReadResult) =>
        isRaw
          ? undefined
          : (problemOfRead(call, result) ?? this.#problemOfExpiry(node, call, result)),
      ),
    );
    node.before(coordinator, 'write', ({ key, ttlMs, value }) =>
      check(node, key, (call, { version }: { readonly version: Version }) =>
        value?.expireTimeMs === undefined ? problemOfTtl(call, version, ttlMs) : undefined,
      ),
    );
    node.before(coordinator, 'writeIf', ({ key, change, attempt, requestId = '' }) => {
      if (requestId !== '') this.#tries.set(requestId, (this.#tries.get(requestId) ?? 0) + 1);
      return check(node, key, (call, result: ConditionalResult) => {
        if (!result.isApplied) return problemOfRead(call, result.current);
        // A retry keeps the expiry time and the verdict of its earlier attempt.
        const isRetry = attempt !== undefined || (this.#tries.get(requestId) ?? 0) > 1;
        return isRetry ? undefined : problemOfChange(call, change, result.record.version);
      });
    });
    node.before(coordinator, 'transact', (steps) => {
      const checks = steps.map((step, index) =>
        check(node, step.key, (call, result: TransactionResult) => {
          if (result.isApplied) return problemOfStep(call, step, result.versions[index]);
          return result.unmetStep === index ? problemOfRead(call, result.current) : undefined;
        }),
      );
      return (result: Promise<TransactionResult>) => {
        for (const onResult of checks) onResult(result);
      };
    });
    node.before(coordinator, 'expire', ({ key, ttlMs }) =>
      check(node, key, (call, result: ConditionalResult) => {
        if (!result.isApplied) return problemOfRead(call, result.current);
        const { version } = result.record;
        return (
          problemOfTtl(call, version, ttlMs) ?? problemOfVerdict(call, baseOf(call, version), true)
        );
      }),
    );
  }

  #problemOfExpiry({ host }: AuditedNode, call: Call, { record }: ReadResult): string | undefined {
    const stored = recordOf(call.key, record?.version);
    const { expireTimeMs, isDropped } = stored?.value ?? {};
    if (!stored || record?.value || expireTimeMs === undefined || isDropped) return undefined;
    const ageMs = host.monotonicMs() - (this.#servedAtMs.get(stored) ?? host.monotonicMs());
    if (expireTimeMs <= call.endMs - ageMs * (1 - Math.abs(host.drift)) + toleranceMs)
      return undefined;
    return `finds ${formatVersion(stored.version)} expired, but has read it only before its expiry`;
  }
}

function check<Result>(
  node: AuditedNode,
  bytes: Uint8Array,
  problemOf: (call: Call, result: Result) => string | undefined,
) {
  const { host } = node;
  const [key, startMs, steps] = [node.keyOf(bytes), host.realtimeMs(), host.clockSteps];
  return node.onFulfilled((result: Result) => {
    const endMs = host.realtimeMs();
    const call = { key, startMs, endMs, driftMs: Math.abs(host.drift) * (endMs - startMs) };
    if (host.clockSteps === steps) node.report(problemOf(call, result), key);
  });
}

function recordOf(key: AuditedKey, version: Version | undefined): VersionedValue | undefined {
  return version && key.records.get(formatVersion(version));
}

/** The record that a conditional write has replaced. */
function baseOf({ key }: Call, { clock, node, number = 0 }: Version): VersionedValue | undefined {
  return recordOf(key, versionWith(clock, node, number - 1));
}

function problemOfRead(call: Call, { record }: ReadResult): string | undefined {
  return problemOfVerdict(call, recordOf(call.key, record?.version), record?.value !== undefined);
}

function problemOfVerdict(call: Call, record: VersionedValue | undefined, isLive: boolean) {
  if (record?.value === undefined) return undefined;
  const { expireTimeMs = Infinity } = record.value;
  const errorMs = isLive ? call.startMs - expireTimeMs : expireTimeMs - call.endMs;
  // A read derives the time of its query from the monotonic time that has passed since.
  if (errorMs <= toleranceMs + call.driftMs) return undefined;
  const verdict = isLive ? 'live after' : 'expired before';
  return `finds ${formatVersion(record.version)} ${verdict} its expiry time`;
}

function problemOfTtl(call: Call, version: Version, ttlMs = Infinity): string | undefined {
  const { value } = recordOf(call.key, version) ?? {};
  if (value === undefined) return undefined;
  const { expireTimeMs = Infinity } = value;
  const isRight =
    expireTimeMs >= call.startMs + ttlMs - toleranceMs &&
    expireTimeMs <= call.endMs + ttlMs + toleranceMs;
  if (isRight) return undefined;
  return `gives ${formatVersion(version)} a TTL of ${expireTimeMs - call.endMs} instead of ${ttlMs} ms`;
}

/** @param version the version that an applied transaction reports for the step. */
function problemOfStep(
  call: Call,
  { condition, write }: TransactionStep,
  version: Version | undefined,
): string | undefined {
  if (version === undefined) return undefined;
  const hasOwnExpiry = write === undefined || write.value?.expireTimeMs !== undefined;
  const ofTtl = hasOwnExpiry ? undefined : problemOfTtl(call, version, write.ttlMs);
  if (condition === undefined) return ofTtl;
  const base = write === undefined ? recordOf(call.key, version) : baseOf(call, version);
  if (condition.kind === 'present' && base !== undefined && base.value === undefined)
    return `finds the tombstone ${formatVersion(base.version)} present`;
  return ofTtl ?? problemOfVerdict(call, base, condition.kind !== 'absent');
}

function problemOfChange(
  call: Call,
  change: ConditionalChange,
  version: Version,
): string | undefined {
  const base = baseOf(call, version);
  if (change.kind === 'add') {
    const { value } = recordOf(call.key, version) ?? {};
    // The members of a batch share one record, but their versions do not name it.
    if (!value || !base?.value) return undefined;
    return problemOfVerdict(call, base, value.expireTimeMs === base.value.expireTimeMs);
  }
  const { condition, readVersion, ttlMs, value } = change;
  const ofTtl = value?.expireTimeMs === undefined ? problemOfTtl(call, version, ttlMs) : undefined;
  if (readVersion || condition.kind === 'present')
    return ofTtl ?? problemOfVerdict(call, base, true);
  // The replicas time a lease, which is a conditional write, on their monotonic clocks.
  const isAbsent = condition.kind === 'absent' && base?.origin === undefined;
  return ofTtl ?? (isAbsent ? problemOfVerdict(call, base, false) : undefined);
}
