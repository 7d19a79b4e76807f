import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import {
  markInFlight,
  VersionCache,
} from '../../../../../src/server/storage/records/version-cache.ts';
import { versionAt } from '../../../model/samples.ts';

describe('VersionCache', () => {
  it('evicts unused keys within two generations', () => {
    const keys = new VersionCache(10);
    keys.of('used').durable = versionAt(1);
    keys.of('unused').durable = versionAt(2);
    for (let index = 0; index < 100; index++) {
      keys.of(`other ${index}`).durable = versionAt(index);
      assert.deepEqual(keys.find('used')?.durable, versionAt(1));
    }
    assert.equal(keys.find('unused'), undefined);
    const kept = Array.from({ length: 100 }, (_, index) => keys.find(`other ${index}`));
    assert.ok(kept.filter((known) => known !== undefined).length < 20);
  });

  it('never evicts a key with a write in flight', () => {
    const keys = new VersionCache(2);
    const known = keys.of('flying');
    markInFlight(known, versionAt(1), undefined);
    for (let index = 0; index < 100; index++) keys.of(`other ${index}`);
    assert.equal(keys.find('flying'), known);
    known.flight = undefined;
    for (let index = 0; index < 100; index++) keys.of(`other ${index}`);
    assert.equal(keys.find('flying'), undefined);
  });

  it('returns the same entry for every lookup of a key', () => {
    const keys = new VersionCache(2);
    const known = keys.of('key');
    keys.of('another');
    keys.of('a third, with which a generation ends');
    assert.equal(keys.of('key'), known);
    assert.equal(keys.find('key'), known);
  });
});
