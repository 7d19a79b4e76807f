import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { fileDescriptors } from '../../../../src/wire/schema/descriptors.ts';

describe('the .proto files', () => {
  it('all set go_package, which protoc-gen-go also requires of imports', () => {
    const files = fileDescriptors().map((file) => file.toString('latin1'));
    const told = files.filter((file) => /\/[\w/]+;\w+/.test(file)).map(fileName);
    const wanted = files.map(fileName).filter((name) => /^(quorate\/v1|google\/rpc)\//.test(name));
    assert.equal(wanted.length, 6);
    assert.deepEqual(
      wanted.filter((name) => !told.includes(name)),
      [],
    );
  });
});

function fileName(file: string): string {
  return /[\w/]+\.proto/.exec(file)?.[0] ?? '';
}
