/** Validation rules for the options of the recipes. */

import { timerMsMax } from '../../base/limits.ts';
import { labelBytesMax, leaseMsMin } from '../../locks/grant.ts';
import { callback, type Rule, type Rules, signal, ttlMs } from '../keys/checked-arguments.ts';
import type { ClaimOptions } from './claim.ts';
import type { LeadOptions } from './lead.ts';
import type { LockOptions } from './lock.ts';
import type { RegisterOptions } from './registration.ts';
import type { RunOnceOptions } from './run-once.ts';

const leaseTtlMs: Rule = {
  holds: (value) => typeof value === 'number' && value >= leaseMsMin && value <= timerMsMax,
  form: `a number of milliseconds, from ${leaseMsMin.toLocaleString('en')} to ${timerMsMax.toLocaleString('en')}`,
  code: 'INVALID_TTL',
};

const label: Rule = {
  holds: (value) =>
    typeof value === 'string' &&
    value !== '' &&
    value.isWellFormed() &&
    Buffer.byteLength(value) <= labelBytesMax,
  form: `text of 1 to ${labelBytesMax} bytes`,
};

export const lockOptions: Rules<LockOptions> = { ttlMs: leaseTtlMs, signal, label };
export const leadOptions: Rules<LeadOptions> = { ...lockOptions, onProblem: callback };
export const claimOptions: Rules<ClaimOptions> = { ttlMs: leaseTtlMs, keepMs: ttlMs, signal };
export const registerOptions: Rules<RegisterOptions> = { ttlMs: leaseTtlMs, signal };
export const runOnceOptions: Rules<RunOnceOptions> = { ttlMs, signal };
