/**
 * Small histories with known verdicts: textbook register examples from the manuals of
 * linearizability checkers, and anomalies reported in fault-injection tests of other stores. Each
 * is reconstructed from its description, in the format of `callsOf`.
 */
export interface KnownHistory {
  readonly name: string;
  readonly lines: string;
  /** Whether the calls at QUORUM and ALL are linearizable, ignoring versions. */
  readonly isLinearizable: boolean;
  /** A fragment of each expected violation, in order. Empty if the history is allowed. */
  readonly problems: readonly string[];
}

const contradiction = 'not linearizable';

export const knownHistories: readonly KnownHistory[] = [
  {
    name: 'a get during a put sees the value before it or the new one',
    lines: `
      a 0-10 put 100
      b 15-60 put 200
      c 20-30 get 100
      d 40-50 get 200`,
    isLinearizable: true,
    problems: [],
  },
  {
    name: 'two gets during one put, of which the second returns the older value',
    lines: `
      a 0-100 put 200
      b 10-30 get 200
      c 40-60 get nothing`,
    isLinearizable: false,
    problems: [contradiction],
  },
  {
    name: 'two overlapping gets during one put may see the values in either order',
    lines: `
      a 0-100 put 200
      b 10-50 get 200
      c 40-60 get nothing`,
    isLinearizable: true,
    problems: [],
  },
  {
    name: 'two puts that overlap are seen in one order by one reader',
    lines: `
      a 0-10 put x
      b 0-10 put y
      c 20-30 get y
      c 40-50 get y`,
    isLinearizable: true,
    problems: [],
  },
  {
    name: 'two puts that overlap are seen in two orders by two readers',
    lines: `
      a 0-90 put x
      b 0-90 put y
      c 10-20 get x
      c 30-40 get y
      d 50-60 get x`,
    isLinearizable: false,
    problems: [contradiction],
  },
  {
    name: 'a get that starts exactly when a put ends may miss it',
    lines: `
      a 0-10 put x
      b 10-20 get nothing`,
    isLinearizable: true,
    problems: [],
  },
  {
    name: 'a read of the old value that starts exactly when the next put ends',
    lines: `
      a 0-10 put x
      b 15-20 put y
      c 20-30 get x
      d 40-50 get y`,
    isLinearizable: true,
    problems: [],
  },
  {
    name: 'a read of the old value that starts after the next put has ended',
    lines: `
      a 0-10 put x
      b 15-20 put y
      c 21-30 get x
      d 40-50 get y`,
    isLinearizable: false,
    problems: [contradiction],
  },
  {
    name: 'a value that survives a delete starting exactly when its put ends',
    lines: `
      a 0-10 put x
      b 10-20 delete
      c 40-50 get x`,
    isLinearizable: true,
    problems: [],
  },
  {
    name: 'a stale read from a leader that was cut off and did not know it',
    lines: `
      w 0-10 put 1 v1
      w 20-30 put 2 v2
      r 40-50 get 1 v1`,
    isLinearizable: false,
    problems: ['get QUORUM ok "1" v1 after', contradiction],
  },
  {
    name: 'a stale read without versions',
    lines: `
      w 0-10 put 1
      w 20-30 put 2
      r 40-50 get 1`,
    isLinearizable: false,
    problems: [contradiction],
  },
  {
    name: 'an acknowledged write lost in a network partition',
    lines: `
      w 0-10 put 1 v1
      w 20-30 put 2 v2
      r 40-50 get 2 v2
      r 60-70 get 1 v1
      s 80-90 get 1 v1`,
    isLinearizable: false,
    problems: ['get QUORUM ok "1" v1 after', 'get QUORUM ok "1" v1 after', contradiction],
  },
  {
    name: 'an update that is lost because the clock of its node is behind',
    lines: `
      w 0-10 put 1 v2
      x 20-30 put 2 v1
      r 40-50 get 1 v2`,
    isLinearizable: false,
    problems: ['put QUORUM ok "2" v1 after', contradiction],
  },
  {
    name: 'a write of unknown outcome that takes effect long after its client gave up',
    lines: `
      w 0-10 put 1
      x 20-? put 2
      r 40-50 get 1
      r 900-950 get 2`,
    isLinearizable: true,
    problems: [],
  },
  {
    name: 'a write of unknown outcome that is seen and disappears again',
    lines: `
      w 0-10 put 1
      x 20-? put 2
      r 40-50 get 2
      r 60-70 get 1`,
    isLinearizable: false,
    problems: [contradiction],
  },
  {
    name: 'a write of unknown outcome that takes effect twice',
    lines: `
      x 0-? put 1
      r 10-20 get 1
      w 30-40 put 2
      r 50-60 get 2
      r 70-80 get 1`,
    isLinearizable: false,
    problems: [contradiction],
  },
  {
    name: 'a write of unknown outcome that takes effect before it began',
    lines: `
      r 0-10 get 1
      x 20-? put 1`,
    isLinearizable: false,
    problems: ['its put began later', contradiction],
  },
  {
    name: 'values that go back and forth',
    lines: `
      w 0-10 put 1 v1
      x 20-30 put 2 v2
      r 40-50 get 2 v2
      r 60-70 get 1 v1
      r 80-90 get 2 v2`,
    isLinearizable: false,
    problems: ['get QUORUM ok "1" v1 after', contradiction],
  },
  {
    name: 'a rejected write that becomes visible',
    lines: `
      w 0-10 put 1
      x 20-30 put 2 failed
      r 40-50 get 2`,
    isLinearizable: false,
    problems: ['its put failed', contradiction],
  },
  {
    name: 'a value that was never written',
    lines: `
      w 0-10 put 1
      r 40-50 get 3 ONE`,
    isLinearizable: true,
    problems: ['nobody wrote that'],
  },
  {
    name: 'a resurrected value',
    lines: `
      w 0-10 put 1
      w 20-30 delete
      r 40-50 get nothing
      r 60-70 get 1`,
    isLinearizable: false,
    problems: [contradiction],
  },
  {
    name: 'one uncertain delete cannot explain two separate absences',
    lines: `
      w 0-10 put 1
      d 20-? delete
      r 40-50 get nothing
      w 60-70 put 2
      r 80-90 get nothing`,
    isLinearizable: false,
    problems: [contradiction],
  },
  {
    name: 'two uncertain deletes explain one absence each',
    lines: `
      w 0-10 put 1
      d 20-? delete
      e 20-? delete
      r 40-50 get nothing
      w 60-70 put 2
      r 80-90 get nothing`,
    isLinearizable: true,
    problems: [],
  },
  {
    name: 'an absence reported with the GC threshold, long after the delete',
    lines: `
      w 0-10 put 1 v1-n
      d 20-30 delete v2-n
      r 40-50 get nothing v2-n
      r 900-950 get nothing v5-!
      w 960-970 put 2 v6-n
      r 980-990 get 2 v6-n`,
    isLinearizable: true,
    problems: [],
  },
  {
    name: 'a GC threshold that hides a later write',
    lines: `
      r 0-10 get nothing v5-!
      w 20-30 put 2 v6-n
      r 40-50 get nothing v5-!`,
    isLinearizable: false,
    problems: ['absent v5-! after', contradiction],
  },
  {
    name: 'reads that disagree near the expiry time',
    lines: `
      w 0-10 put 1 expires=1000
      r 100-110 get 1
      r 600-610 get nothing
      s 700-710 get 1
      r 1400-1410 get 1
      s 1450-1460 get nothing
      r 2000-2010 get nothing`,
    isLinearizable: true,
    problems: [],
  },
  {
    name: 'a value that expires too early',
    lines: `
      w 0-10 put 1 expires=1000
      r 400-410 get nothing`,
    isLinearizable: false,
    problems: [contradiction],
  },
  {
    name: 'a value returned after its expiry',
    lines: `
      w 0-10 put 1 expires=1000
      r 1600-1610 get 1`,
    isLinearizable: false,
    problems: ['it expired at 1000', contradiction],
  },
  {
    name: 'an expiry that resurrects the previous value',
    lines: `
      w 0-10 put 1
      w 20-30 put 2 expires=1000
      r 2000-2010 get 1`,
    isLinearizable: false,
    problems: [contradiction],
  },
  {
    name: 'an uncertain put that expires unread explains an absence',
    lines: `
      w 0-10 put 1
      x 20-? put 2 expires=1000
      r 30-40 get 1
      r 900-910 get nothing`,
    isLinearizable: true,
    problems: [],
  },
  {
    name: 'one uncertain expiring put cannot explain two separate absences',
    lines: `
      w 0-10 put 1
      x 20-? put 2 expires=1000
      r 900-910 get nothing
      w 920-930 put 3
      r 940-950 get nothing`,
    isLinearizable: false,
    problems: [contradiction],
  },
  {
    name: 'a value that is absent both near and long before its expiry time',
    lines: `
      w 0-10 put 1 expires=1000
      r 400-410 get nothing
      r 900-910 get nothing`,
    isLinearizable: false,
    problems: [contradiction],
  },
  {
    name: 'a slow put of a value that expires explains a late absence, though not an early one',
    lines: `
      x 0-600 put 1 expires=1000
      w 1-3 put 2
      r 4-5 get 2
      w 6-8 delete
      r 9-12 get nothing
      w 20-22 put 3
      r 24-25 get 3
      r 900-910 get nothing`,
    isLinearizable: true,
    problems: [],
  },
  {
    name: 'a weak put that becomes visible late, like an uncertain write',
    lines: `
      w 0-10 put 1 v1
      x 20-30 put 2 ONE v2
      r 40-50 get 1 v1
      r 60-70 get 2 v2`,
    isLinearizable: true,
    problems: [],
  },
  {
    name: 'a weak put that disappears after a QUORUM read returned it',
    lines: `
      w 0-10 put 1 v1
      x 20-30 put 2 ONE v2
      r 40-50 get 2 v2
      r 60-70 get 1 v1`,
    isLinearizable: false,
    problems: ['get QUORUM ok "1" v1 after', contradiction],
  },
  {
    name: 'a weak put that loses to an earlier put with a higher version',
    lines: `
      w 0-10 put 1 v2
      x 20-30 put 2 ONE v1
      r 40-50 get 1 ALL v2`,
    isLinearizable: true,
    problems: [],
  },
  {
    name: 'an acknowledged weak put that a read of all replicas misses',
    lines: `
      w 0-10 put 1 v1
      x 20-30 put 2 ONE v2
      r 40-50 get 1 ALL v1`,
    isLinearizable: true,
    problems: ['staleRead'],
  },
  {
    name: 'a put at ALL that a weak read misses',
    lines: `
      w 0-10 put 1 ALL v1
      w 20-30 put 2 ALL v2
      r 40-50 get 1 ONE v1`,
    isLinearizable: true,
    problems: ['staleRead'],
  },
  {
    name: 'weak reads that flicker while a put at ALL is in flight',
    lines: `
      w 0-10 put 1 ALL v1
      w 20-90 put 2 ALL v2
      r 30-40 get 2 ONE v2
      r 50-60 get 1 ONE v1
      r 70-80 get 2 ONE v2`,
    isLinearizable: true,
    problems: [],
  },
  {
    name: 'a put at QUORUM that a weak read misses',
    lines: `
      w 0-10 put 1 v1
      r 20-30 get nothing ONE`,
    isLinearizable: true,
    problems: [],
  },
  {
    name: 'a slow read that misses a key that was renewed in time',
    lines: `
      w 0-10 put 1 v1 expires=1000
      w 100-110 put 2 v2 expires=9000
      r 20-2000 get nothing v1`,
    isLinearizable: false,
    problems: ['not linearizable'],
  },
  {
    name: 'one version with two values',
    lines: `
      w 0-10 put 1 v1
      x 0-10 put 2 v1
      r 20-30 get 2 v1`,
    isLinearizable: true,
    problems: ['"2" v1: the version of', 'its version holds "1"', 'its version holds "1"'],
  },
];
