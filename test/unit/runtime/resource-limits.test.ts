import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  memoryBudget,
  resourceLimits,
  workersThatFit,
} from '../../../src/runtime/resource-limits.ts';

const mebibyte = 2 ** 20;
const machine = { cores: 16, memoryBytes: 2 ** 36 };
const limitsWith = (files: Record<string, string>) =>
  resourceLimits(machine, (path) => (path in files ? `${files[path]}\n` : ''));
const unified = {
  '/proc/self/cgroup': '0::/',
  '/proc/self/mountinfo': '35 24 0:30 / /cg rw,nosuid shared:9 - cgroup2 cgroup2 rw,nsdelegate',
};

describe('resource limits', () => {
  it("are the machine's without cgroups", () => {
    assert.deepEqual(limitsWith({}), machine);
  });

  for (const [quota, cores] of Object.entries({ max: 16, 50000: 1, 250000: 2, 6400000: 16 })) {
    it(`allow ${cores} cores for a quota of ${quota}`, () => {
      const files = { ...unified, '/cg/cpu.max': `${quota} 100000`, '/cg/memory.max': 'max' };
      assert.deepEqual(limitsWith(files), { ...machine, cores });
    });
  }

  it('take the tightest limit among the ancestors', () => {
    const limits = limitsWith({
      ...unified,
      '/proc/self/cgroup': '0::/pod/cri:node',
      '/cg/pod/cpu.max': '300000 100000',
      '/cg/pod/memory.max': '9000',
      '/cg/pod/cri:node/cpu.max': '800000 100000',
      '/cg/pod/cri:node/memory.high': '7000',
    });
    assert.deepEqual(limits, { cores: 3, memoryBytes: 7000 });
  });

  it("read cgroup v1 mounted at the container's own group", () => {
    const files = {
      '/proc/self/cgroup': '5:cpuset:/\n4:memory:/docker/a\n3:cpu,cpuacct:/docker/a\n0::/',
      '/proc/self/mountinfo': [
        '37 36 0:33 /docker/a /cg/cpu ro - cgroup cgroup rw,cpu,cpuacct',
        '40 36 0:36 /docker/a /cg/memory ro master:4 - cgroup cgroup rw,memory',
      ].join('\n'),
      '/cg/cpu/cpu.cfs_quota_us': '200000',
      '/cg/cpu/cpu.cfs_period_us': '50000',
      '/cg/memory/memory.limit_in_bytes': '5000',
    };
    assert.deepEqual(limitsWith(files), { cores: 4, memoryBytes: 5000 });
    files['/cg/cpu/cpu.cfs_quota_us'] = '-1';
    files['/cg/memory/memory.limit_in_bytes'] = '9223372036854771712';
    assert.deepEqual(limitsWith(files), machine);
  });

  it('scale buffer quotas and workers with memory', () => {
    const sizes = [256, 512, 1024, 4096].map((size) => size * mebibyte);
    assert.deepEqual(
      sizes.map((size) => memoryBudget(256, size)),
      [64, 64, 128, 256],
    );
    assert.deepEqual(sizes.map(workersThatFit), [0, 0, 2, 18]);
  });
});
